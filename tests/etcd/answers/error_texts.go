// This judge checks each row of Rasputin's table of errors, also those that no request provokes.

package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

var errorRow = regexp.MustCompile(`\{EtcdError::k(\w+),\s*Code::k(\w+),\s*"([^"]+)"[,}]`)

func judgeErrorTexts(found *verdict) error {
	source, err := os.ReadFile(*errorTable)
	if err != nil {
		return err
	}
	rows := errorRow.FindAllStringSubmatch(string(source), -1)
	if len(rows) == 0 || len(rows) != strings.Count(string(source), "{EtcdError::k") {
		return fmt.Errorf("only %d rows of %s are understood: adapt errorRow", len(rows), *errorTable)
	}
	servers, err := startPair()
	if err != nil {
		return err
	}
	defer servers.stop()
	// The package rpctypes lacks these, so etcd is asked for them.
	servers.theirs.call(&pb.AuthUserAddRequest{Name: "a"})
	provocations := map[string]proto.Message{
		"StreamIsSorted": streamedRange{
			&pb.RangeRequest{Key: []byte("a"), SortOrder: pb.RangeRequest_DESCEND}},
		"StreamIsFiltered":   streamedRange{&pb.RangeRequest{Key: []byte("a"), MinModRevision: 1}},
		"PasswordTooLong":    &pb.AuthUserAddRequest{Name: "b", Password: strings.Repeat("p", 73)},
		"PermissionNotGiven": &pb.AuthRoleGrantPermissionRequest{},
		"NoPasswordUser":     &pb.AuthUserChangePasswordRequest{Name: "a", HashedPassword: "?"},
	}
	// The first is Rasputin's own, and a single etcd never gives the second.
	rows = slices.DeleteFunc(rows, func(row []string) bool {
		return row[1] == "RightsChanged" || row[1] == "LeaderTransferTimeout"
	})
	for _, row := range rows {
		name, ours := row[1], fmt.Sprintf("%s %q", row[2], row[3])
		theirs := "rpctypes has no such text"
		if known, is := rpctypes.Error(fmt.Errorf("%s", row[3])).(rpctypes.EtcdError); is {
			theirs = answer{err: status.Error(known.Code(), known.Error())}.outcome()
		} else if request := provocations[name]; request != nil {
			theirs = servers.theirs.call(request).outcome()
		}
		if theirs != ours {
			found.differ("error "+name, *errorTable, theirs, ours)
		}
	}
	found.summarize(len(rows), "error texts")
	return nil
}
