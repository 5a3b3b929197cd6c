// pulumi-language-nodejs starts a program for Pulumi's engine, on networks where the vendor's language host can't be downloaded: it is
// published as no Go module since 3.68.0, and that one knows neither the options of Pulumi.yaml nor newer calls of the engine. This one
// runs programs and says what plugins they need; `pulumi new`, `install` and `package` want the vendor's.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/pulumi/pulumi/sdk/v3/go/common/util/rpcutil"
	"github.com/pulumi/pulumi/sdk/v3/go/common/version"
	pulumirpc "github.com/pulumi/pulumi/sdk/v3/proto/go"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
)

type host struct {
	pulumirpc.UnimplementedLanguageRuntimeServer
	// engine is its address.
	engine string
	// alive ends when the engine is gone or has called Cancel, and programs end with it.
	alive  context.Context
	cancel context.CancelFunc
}

func newHost(engineAlive context.Context, engine string) *host {
	alive, cancel := context.WithCancel(engineAlive)
	return &host{engine: engine, alive: alive, cancel: cancel}
}

// Cancel interrupts the program. The engine calls it at the first Ctrl-C.
func (h *host) Cancel(context.Context, *emptypb.Empty) (*emptypb.Empty, error) {
	h.cancel()
	return &emptypb.Empty{}, nil
}

func (*host) GetPluginInfo(context.Context, *emptypb.Empty) (*pulumirpc.PluginInfo, error) {
	return &pulumirpc.PluginInfo{Version: version.Version}, nil
}

func serve(arguments []string) error {
	if len(arguments) == 0 {
		return fmt.Errorf("is started by pulumi, which gives it the engine's address")
	}
	engine := arguments[len(arguments)-1]
	alive, gone := context.WithCancel(context.Background())
	defer gone()
	if err := rpcutil.Healthcheck(alive, engine, 5*time.Second, gone); err != nil {
		return err
	}
	stop := make(chan bool)
	context.AfterFunc(alive, func() { close(stop) })
	server, err := rpcutil.ServeWithOptions(rpcutil.ServeOptions{
		Cancel: stop,
		Init: func(server *grpc.Server) error {
			pulumirpc.RegisterLanguageRuntimeServer(server, newHost(alive, engine))
			return nil
		},
	})
	if err != nil {
		return err
	}
	fmt.Println(server.Port)
	return <-server.Done
}

func main() {
	if err := serve(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pulumi-language-nodejs:", err)
		os.Exit(1)
	}
}
