package main

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	pulumirpc "github.com/pulumi/pulumi/sdk/v3/proto/go"
	"google.golang.org/protobuf/types/known/structpb"
)

// project is a folder below one with these files.
func project(t *testing.T, files map[string]string) *pulumirpc.ProgramInfo {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &pulumirpc.ProgramInfo{RootDirectory: root, ProgramDirectory: filepath.Join(root, "below"), EntryPoint: "main.js"}
}

func withRunner(t *testing.T, script string) *pulumirpc.ProgramInfo {
	return project(t, map[string]string{"node_modules/@pulumi/pulumi/cmd/run/index.js": script})
}

func run(t *testing.T, alive context.Context, request *pulumirpc.RunRequest) *pulumirpc.RunResponse {
	t.Helper()
	response, err := newHost(alive, "127.0.0.1:1").Run(context.Background(), request)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

type told struct {
	Node, Arguments []string
	Env             map[string]string
}

// tell runs a program that says what it was given.
func tell(t *testing.T, request *pulumirpc.RunRequest, options map[string]any) (seen told) {
	t.Helper()
	request.Info = withRunner(t, `require("fs").writeFileSync(__dirname + "/../../../../../told",
		JSON.stringify({ node: process.execArgv, arguments: process.argv.slice(2), env: process.env }))`)
	request.Info.Options, _ = structpb.NewStruct(options)
	if response := run(t, t.Context(), request); response.Error != "" || response.Bail {
		t.Fatal(response)
	}
	text, _ := os.ReadFile(filepath.Join(request.Info.RootDirectory, "told"))
	if err := json.Unmarshal(text, &seen); err != nil {
		t.Fatal(err)
	}
	return seen
}

func same(t *testing.T, found, wanted any) {
	t.Helper()
	if !reflect.DeepEqual(found, wanted) {
		t.Errorf("found %q, wanted %q", found, wanted)
	}
}

func TestConfigurationIsInNoProcessList(t *testing.T) {
	request := &pulumirpc.RunRequest{
		MonitorAddress: "127.0.0.1:2", Organization: "o", Project: "p", Stack: "s", Pwd: "/", Parallel: 8, DryRun: true,
		Config: map[string]string{"p:key": "hidden"}, ConfigSecretKeys: []string{"p:key"},
	}
	seen := tell(t, request, map[string]any{"typescript": false, "tsconfig": "../tsconfig.json", "nodeargs": "--no-warnings  --max-semi-space-size=8"})
	same(t, strings.Join(seen.Arguments, " "), "--monitor=127.0.0.1:2 --engine=127.0.0.1:1 --organization=o --project=p --root-directory="+
		request.Info.RootDirectory+" --stack=s --pwd="+request.Info.ProgramDirectory+" --parallel=8 --dry-run main.js")
	same(t, seen.Node, []string{"--no-warnings", "--max-semi-space-size=8"})
	same(t, seen.Env["PULUMI_CONFIG"], `{"p:key":"hidden"}`)
	same(t, seen.Env["PULUMI_CONFIG_SECRET_KEYS"], `["p:key"]`)
	same(t, seen.Env["PULUMI_NODEJS_TYPESCRIPT"], "false")
	same(t, seen.Env["PULUMI_NODEJS_TSCONFIG_PATH"], "../tsconfig.json")
	same(t, seen.Env["HA_CLUSTER_OWN_COMMAND_PLUGIN"], "1")
}

func TestNothingIsInheritedWhereNothingIsSet(t *testing.T) {
	t.Setenv("PULUMI_CONFIG", `{"p:key":"of another run"}`)
	seen := tell(t, &pulumirpc.RunRequest{}, nil)
	same(t, strings.Contains(strings.Join(seen.Arguments, " "), "dry-run"), false)
	same(t, []string{seen.Env["PULUMI_CONFIG"], seen.Env["PULUMI_CONFIG_SECRET_KEYS"]}, []string{"{}", "[]"})
	same(t, seen.Env["PULUMI_NODEJS_TYPESCRIPT"], "true")
}

// The engine deletes what a program that ended well has not asked for.
func TestNoFailureIsTakenForAnEnd(t *testing.T) {
	for script, wanted := range map[string]string{
		"process.exit(1)":                      "exit status 1",
		"process.kill(process.pid, 'SIGKILL')": "killed",
	} {
		response := run(t, t.Context(), &pulumirpc.RunRequest{Info: withRunner(t, script)})
		if !strings.Contains(response.Error, wanted) || response.Bail {
			t.Errorf("%s: %v", script, response)
		}
	}
	response := run(t, t.Context(), &pulumirpc.RunRequest{Info: withRunner(t, "process.exit(32)")})
	same(t, []any{response.Bail, response.Error}, []any{true, ""})
	same(t, run(t, t.Context(), &pulumirpc.RunRequest{Info: project(t, nil)}).Error, "@pulumi/pulumi is not installed: run npm ci")
}

// interrupt runs a program with this SIGINT handler, calls stop once it has started, and returns the run's error.
func interrupt(t *testing.T, h *host, handler string, stop func()) string {
	t.Helper()
	info := withRunner(t, `process.on("SIGINT", () => {`+handler+`}); setTimeout(() => {}, 60000)
		require("fs").writeFileSync(__dirname + "/../../../../../begun", "")`)
	go func() {
		defer stop()
		for h.alive.Err() == nil {
			if _, err := os.Stat(filepath.Join(info.RootDirectory, "begun")); err == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	response, err := h.Run(t.Context(), &pulumirpc.RunRequest{Info: info})
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(response.Error, "the program did not come to its end: ")
}

func TestProgramIsAskedToEndWithTheEngine(t *testing.T) {
	alive, gone := context.WithCancel(t.Context())
	same(t, interrupt(t, newHost(alive, "127.0.0.1:1"), "process.exit(7)", gone), "exit status 7")
}

func TestCancelInterruptsTheProgramAndThenKillsIt(t *testing.T) {
	t.Parallel()
	for handler, wanted := range map[string]string{"process.exit(0)": "context canceled", "": "signal: killed"} {
		h := newHost(t.Context(), "127.0.0.1:1")
		same(t, interrupt(t, h, handler, func() { _, _ = h.Cancel(t.Context(), nil) }), wanted)
	}
}

func TestEndsWithItsEngine(t *testing.T) {
	t.Parallel()
	engine, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	engine.Close()
	ended := make(chan error)
	go func() { ended <- serve([]string{"--logtostderr", engine.Addr().String()}) }()
	select {
	case err := <-ended:
		same(t, err, nil)
	case <-time.After(time.Minute):
		t.Error("it goes on")
	}
}

func TestPluginsOfDependencies(t *testing.T) {
	info := project(t, map[string]string{
		"package.json":                            `{"dependencies": {"@pulumi/old": "1", "new": "2", "library": "3", "absent": "4"}}`,
		"node_modules/@pulumi/old/package.json":   `{"version": "v1.0.1", "pulumi": {"resource": true}}`,
		"node_modules/new/package.json":           `{"version": "2.0.2", "pulumi": {"resource": true, "name": "other"}}`,
		"node_modules/library/package.json":       `{"version": "3.0.3"}`,
		"node_modules/@pulumi/stray/package.json": `{"version": "5.0.5", "pulumi": {"resource": true}}`,
	})
	response, err := (&host{}).GetRequiredPackages(t.Context(), &pulumirpc.GetRequiredPackagesRequest{Info: info})
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, each := range response.Packages {
		found = append(found, each.Kind+" "+each.Name+" "+each.Version)
	}
	same(t, found, []string{"resource old v1.0.1", "resource other v2.0.2"})
}
