// This file collects what the library logs, and marks its calls through interceptors.

package main

import (
	"context"
	"log/slog"
	"regexp"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	rasputin "rasputin.example/rasputin.git/client/go"
)

var (
	levelOfLine = regexp.MustCompile(`level=(\w+)`)
	severities  = map[string]string{"DEBUG": "debug", "INFO": "info", "WARN": "warning"}
)

type observer struct {
	mu    sync.Mutex
	lines []string
}

func (o *observer) attach(options *rasputin.ClientOptions) {
	options.Logger = slog.New(slog.NewTextHandler(o, &slog.HandlerOptions{Level: slog.LevelDebug}))
	options.UnaryInterceptors = []grpc.UnaryClientInterceptor{markCall}
	options.StreamInterceptors = []grpc.StreamClientInterceptor{markStream}
}

func (o *observer) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, string(line))
	return len(line), nil
}

func (o *observer) logged() []object {
	o.mu.Lock()
	defer o.mu.Unlock()
	return each(o.lines, func(line string) object {
		return object{"severity": severities[levelOfLine.FindStringSubmatch(line)[1]], "message": line}
	})
}

func marked(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "x-driver", "observed")
}

func markCall(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	next grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return next(marked(ctx), method, request, response, conn, options...)
}

func markStream(ctx context.Context, kind *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return next(marked(ctx), kind, conn, method, options...)
}
