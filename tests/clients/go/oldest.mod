// The driver with the oldest runtime that the library works with. The library requires later
// versions, so only replacements lead to these. client/go/generate.sh builds the two tools from
// this file, because generated code works with the runtime of its generator and with later ones.
module rasputin.example/rasputin.git/tests/clients/go

go 1.23.0

tool (
	google.golang.org/grpc/cmd/protoc-gen-go-grpc
	google.golang.org/protobuf/cmd/protoc-gen-go
)

require rasputin.example/rasputin.git/client/go v0.0.0

require (
	google.golang.org/genproto/googleapis/rpc v0.0.0-20250707201910-8d1bb00bc6a7
	google.golang.org/grpc/cmd/protoc-gen-go-grpc v1.3.0 // indirect
)

require (
	github.com/golang/protobuf v1.5.3 // indirect
	golang.org/x/net v0.43.0 // indirect
	golang.org/x/sys v0.35.0 // indirect
	golang.org/x/text v0.28.0 // indirect
	google.golang.org/grpc v1.75.1 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace rasputin.example/rasputin.git/client/go => ../../../client/go

replace (
	golang.org/x/net => golang.org/x/net v0.9.0
	golang.org/x/sys => golang.org/x/sys v0.7.0
	golang.org/x/text => golang.org/x/text v0.9.0
	google.golang.org/genproto/googleapis/rpc => google.golang.org/genproto/googleapis/rpc v0.0.0-20230525234030-28d5490b6b19
	google.golang.org/grpc => google.golang.org/grpc v1.57.0
	google.golang.org/protobuf => google.golang.org/protobuf v1.30.0
)
