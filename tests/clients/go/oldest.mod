// The driver with the runtime that the library declares, which is the oldest that it supports.
module rasputin.example/rasputin.git/tests/clients/go

go 1.23

require (
	google.golang.org/genproto/googleapis/rpc v0.0.0-20230525234030-28d5490b6b19
	rasputin.example/rasputin.git/client/go v0.0.0
)

require (
	github.com/golang/protobuf v1.5.3 // indirect
	golang.org/x/net v0.9.0 // indirect
	golang.org/x/sys v0.7.0 // indirect
	golang.org/x/text v0.9.0 // indirect
	google.golang.org/grpc v1.57.0 // indirect
	google.golang.org/protobuf v1.30.0 // indirect
)

replace rasputin.example/rasputin.git/client/go => ../../../client/go
