package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	pulumirpc "github.com/pulumi/pulumi/sdk/v3/proto/go"
)

// saidWhy is the exit code of a program that has told the user of its failure (@pulumi/pulumi, cmd/run/index.js).
const saidWhy = 32

// Run ends with the program, which talks to the engine by itself.
func (h *host) Run(_ context.Context, request *pulumirpc.RunRequest) (*pulumirpc.RunResponse, error) {
	runner, found := installed(request.GetInfo().GetProgramDirectory(), "@pulumi/pulumi/cmd/run/index.js")
	if !found {
		return &pulumirpc.RunResponse{Error: "@pulumi/pulumi is not installed: run npm ci"}, nil
	}
	program := exec.CommandContext(h.alive, "node", h.arguments(runner, request)...)
	// The same signal and grace period as in the official language host.
	program.Cancel = func() error { return program.Process.Signal(syscall.SIGINT) }
	program.WaitDelay = 5 * time.Second
	program.Env = append(os.Environ(), environment(request)...)
	program.Stdout, program.Stderr = os.Stdout, os.Stderr
	err := program.Run()
	var ended *exec.ExitError
	switch {
	case err == nil:
		return &pulumirpc.RunResponse{}, nil
	case errors.As(err, &ended) && ended.ExitCode() == saidWhy:
		return &pulumirpc.RunResponse{Bail: true}, nil
	default:
		return &pulumirpc.RunResponse{Error: fmt.Sprintf("the program did not come to its end: %v", err)}, nil
	}
}

// arguments of node, which everybody on the machine can read.
func (h *host) arguments(runner string, request *pulumirpc.RunRequest) []string {
	info := request.GetInfo()
	all := append(strings.Fields(info.GetOptions().GetFields()["nodeargs"].GetStringValue()), runner,
		"--monitor="+request.GetMonitorAddress(),
		"--engine="+h.engine,
		"--organization="+request.GetOrganization(),
		"--project="+request.GetProject(),
		"--root-directory="+info.GetRootDirectory(),
		"--stack="+request.GetStack(),
		// The folder of `main`, as in the official language host. The request's Pwd is the project's root.
		"--pwd="+info.GetProgramDirectory(),
		"--parallel="+strconv.Itoa(int(request.GetParallel())),
	)
	if request.GetDryRun() {
		all = append(all, "--dry-run")
	}
	return append(append(all, info.GetEntryPoint()), request.GetArgs()...)
}

func environment(request *pulumirpc.RunRequest) []string {
	options := request.GetInfo().GetOptions().GetFields()
	typescript, given := options["typescript"]
	variables := []string{
		"PULUMI_CONFIG=" + asJSON(request.GetConfig(), "{}"),
		"PULUMI_CONFIG_SECRET_KEYS=" + asJSON(request.GetConfigSecretKeys(), "[]"),
		"PULUMI_NODEJS_TYPESCRIPT=" + strconv.FormatBool(!given || typescript.GetBoolValue()),
		// This host is only installed together with our command plugin; see program/options.ts.
		"HA_CLUSTER_OWN_COMMAND_PLUGIN=1",
	}
	if path := options["tsconfig"].GetStringValue(); path != "" {
		variables = append(variables, "PULUMI_NODEJS_TSCONFIG_PATH="+path)
	}
	return variables
}

func asJSON[Texts []string | map[string]string](texts Texts, empty string) string {
	if len(texts) == 0 {
		return empty
	}
	written, _ := json.Marshal(texts) // strings can always be written
	return string(written)
}
