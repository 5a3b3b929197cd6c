package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	pulumirpc "github.com/pulumi/pulumi/sdk/v3/proto/go"
)

// manifest is what is read of a package.json.
type manifest struct {
	Version      string
	Dependencies map[string]string
	Pulumi       struct {
		Resource bool
		Name     string
		Server   string
	}
}

// GetRequiredPackages names the plugins of the packages on which the program itself depends. Those of others the engine finds when a
// resource asks for them.
func (*host) GetRequiredPackages(
	_ context.Context, request *pulumirpc.GetRequiredPackagesRequest,
) (*pulumirpc.GetRequiredPackagesResponse, error) {
	folder := request.GetInfo().GetProgramDirectory()
	response := &pulumirpc.GetRequiredPackagesResponse{}
	path, found := upwards(folder, "package.json")
	if !found {
		return response, nil
	}
	program, err := read(path)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(program.Dependencies)) {
		path, found := installed(folder, filepath.Join(name, "package.json"))
		if !found {
			continue // the program says so, if it needs it
		}
		dependency, err := read(path)
		if err != nil {
			return nil, err
		}
		if plugin := dependency.Pulumi; plugin.Resource {
			if plugin.Name == "" {
				plugin.Name = filepath.Base(name)
			}
			response.Packages = append(response.Packages, &pulumirpc.PackageDependency{
				Name: plugin.Name, Kind: "resource", Version: "v" + strings.TrimPrefix(dependency.Version, "v"), Server: plugin.Server,
			})
		}
	}
	return response, nil
}

func read(path string) (found manifest, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return found, err
	}
	if err := json.Unmarshal(text, &found); err != nil {
		return found, fmt.Errorf("%s: %w", path, err)
	}
	return found, nil
}

// installed finds a file of a package as Node.js does from this folder.
func installed(folder, file string) (string, bool) {
	return upwards(folder, filepath.Join("node_modules", file))
}

func upwards(folder, file string) (string, bool) {
	for {
		path := filepath.Join(folder, file)
		if _, err := os.Stat(path); err == nil {
			return path, true
		}
		above := filepath.Dir(folder)
		if above == folder {
			return "", false
		}
		folder = above
	}
}
