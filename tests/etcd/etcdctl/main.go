// This is etcd's own command line. `go install` refuses its module for the replace directives.
package main

import "go.etcd.io/etcd/etcdctl/v3/ctlv3"

func main() { ctlv3.MustStart() }
