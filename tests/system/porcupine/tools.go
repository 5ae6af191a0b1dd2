//go:build tools

// The programs that make the stubs, so that go.mod and go.sum name their versions. Never compiled.
package main

import (
	_ "google.golang.org/grpc/cmd/protoc-gen-go-grpc"
	_ "google.golang.org/protobuf/cmd/protoc-gen-go"
)
