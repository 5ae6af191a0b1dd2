// This file runs random rounds in which users and roles change, and those users make the requests.

package main

import (
	"context"
	"encoding/base64"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

const (
	streamsPerGuard = 3
	roundsInGuard   = 400
)

var (
	// Each of them has a password. bcrypt is slow, so any other user has none.
	logins = []string{"root", "anna", "ben"}
	users  = append([]string{"anna", "ben", "carl", ""}, logins...)
	roles  = []string{"left", "left", "right", "right", "rare", "root", ""}
	// These hashes of the two passwords have bcrypt's lowest cost.
	hashes = map[string]string{
		"one": "$2a$04$RasputinRasputinRaspuejky9jjmkqNJUSq9d/wkfCbHdcd4sMte",
		"two": "$2a$04$RasputinRasputinRaspuewlnKZZFahMv57ucAkDJQO9w19C9e7ki",
	}
)

// A firstWatchResponse asks for the answer to one creation on a stream of its own.
type firstWatchResponse struct{ *pb.WatchCreateRequest }

func (s *server) watchOnce(deadline context.Context, r *pb.WatchCreateRequest) (response, error) {
	stream, err := pb.NewWatchClient(s.connection).Watch(deadline)
	if err != nil {
		return nil, err
	}
	// Recv returns the reason of a failure.
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
	return stream.Recv()
}

func (s *server) invokeAuth(deadline context.Context, request proto.Message) (response, error) {
	auth := pb.NewAuthClient(s.connection)
	switch request := request.(type) {
	case *pb.AuthenticateRequest:
		login, err := auth.Authenticate(deadline, request)
		if err == nil {
			s.tokens[request.Name], login.Token = login.Token, ""
		}
		return login, err
	case *pb.AuthEnableRequest:
		return auth.AuthEnable(deadline, request)
	case *pb.AuthDisableRequest:
		return auth.AuthDisable(deadline, request)
	case *pb.AuthStatusRequest:
		return auth.AuthStatus(deadline, request)
	case *pb.AuthUserAddRequest:
		return auth.UserAdd(deadline, request)
	case *pb.AuthUserGetRequest:
		return auth.UserGet(deadline, request)
	case *pb.AuthUserListRequest:
		return auth.UserList(deadline, request)
	case *pb.AuthUserDeleteRequest:
		return auth.UserDelete(deadline, request)
	case *pb.AuthUserChangePasswordRequest:
		return auth.UserChangePassword(deadline, request)
	case *pb.AuthUserGrantRoleRequest:
		return auth.UserGrantRole(deadline, request)
	case *pb.AuthUserRevokeRoleRequest:
		return auth.UserRevokeRole(deadline, request)
	case *pb.AuthRoleAddRequest:
		return auth.RoleAdd(deadline, request)
	case *pb.AuthRoleGetRequest:
		return auth.RoleGet(deadline, request)
	case *pb.AuthRoleListRequest:
		return auth.RoleList(deadline, request)
	case *pb.AuthRoleDeleteRequest:
		return auth.RoleDelete(deadline, request)
	case *pb.AuthRoleGrantPermissionRequest:
		return auth.RoleGrantPermission(deadline, request)
	}
	return auth.RoleRevokePermission(deadline, request.(*pb.AuthRoleRevokePermissionRequest))
}

func newPassword(user, password string) *pb.AuthUserChangePasswordRequest {
	hash := base64.StdEncoding.EncodeToString([]byte(hashes[password]))
	return &pb.AuthUserChangePasswordRequest{Name: user, HashedPassword: hash}
}

func (g *generator) permission() *authpb.Permission {
	p := &authpb.Permission{PermType: authpb.Permission_Type(oneOf(g, 0, 1, 2, 2, 2, 2, 7))}
	if p.Key, p.RangeEnd = g.family(); g.oneIn(3) {
		p.Key, p.RangeEnd = g.interval(2)
	}
	// Each key keeps its first end, because etcd cannot replace a second permission with that key.
	if g.permissionEnds == nil {
		g.permissionEnds = map[string][]byte{}
	}
	if end, isKnown := g.permissionEnds[string(p.Key)]; isKnown {
		p.RangeEnd = end
	}
	g.permissionEnds[string(p.Key)] = p.RangeEnd
	return p
}

// userChange lets only users without a password come and go. The password of root stays usable.
func (g *generator) userChange() proto.Message {
	user, role, permission := oneOf(g, users...), oneOf(g, roles...), g.permission()
	switch kind := g.IntN(100); {
	case kind < 6:
		return &pb.AuthUserAddRequest{Name: user, Options: &authpb.UserAddOptions{NoPassword: true}}
	case kind < 9:
		return &pb.AuthUserDeleteRequest{Name: oneOf(g, "carl", "carl", "")}
	case kind < 12:
		return newPassword(user, oneOf(g, "one", "two"))
	case kind < 14:
		return &pb.AuthUserChangePasswordRequest{Name: oneOf(g, "ben", "carl"),
			HashedPassword: oneOf(g, "", "?", "AAAA")}
	case kind < 30:
		return &pb.AuthUserGrantRoleRequest{User: user, Role: role}
	case kind < 44:
		return &pb.AuthUserRevokeRoleRequest{Name: user, Role: oneOf(g, role, "root")}
	case kind < 54:
		return &pb.AuthRoleAddRequest{Name: role}
	case kind < 57:
		return &pb.AuthRoleDeleteRequest{Role: role}
	case kind < 88:
		return &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: oneOf(g, permission, permission,
			permission, permission, permission, permission, nil)}
	}
	return &pb.AuthRoleRevokePermissionRequest{
		Role: role, Key: permission.Key, RangeEnd: permission.RangeEnd}
}

func (g *generator) userRead() proto.Message {
	return oneOf[proto.Message](g,
		&pb.AuthUserGetRequest{Name: oneOf(g, "root", "anna", "ben", "carl")},
		&pb.AuthRoleGetRequest{Role: oneOf(g, roles...)},
		&pb.AuthUserListRequest{}, &pb.AuthRoleListRequest{}, &pb.AuthStatusRequest{},
		&pb.LeaseLeasesRequest{}, &pb.LeaseTimeToLiveRequest{ID: g.lease(), Keys: true},
		&pb.AlarmRequest{}, firstWatchResponse{g.watch(false)})
}

// guardedWrite leaves out the requests that the servers refuse at different points of their checks.
func (g *generator) guardedWrite() proto.Message {
	for {
		request := g.write()
		if txn, _ := request.(*pb.TxnRequest); !mayChangeKeyTwice(txn) && proto.Size(request) < 1<<20 {
			return request
		}
	}
}

// as sends the later requests with the last token of this user, or without one.
func (j *requestJudge) as(user string) {
	for _, one := range j.both() {
		one.user = user
	}
}

// succeeds sends a request that may change the users. After a difference, the states have parted.
func (j *requestJudge) succeeds(request proto.Message) bool {
	if j.parted {
		return false
	}
	answers, agree := j.exchange(request)
	j.parted = !agree
	return answers[0][0].err == nil
}

func (j *requestJudge) logIn(user string) bool {
	return slices.ContainsFunc([]string{"one", "two"}, func(password string) bool {
		return j.succeeds(&pb.AuthenticateRequest{Name: user, Password: password})
	})
}

// enable also prepares what the random changes may have removed while authentication was disabled.
func (j *requestJudge) enable() {
	for _, user := range logins {
		if !j.succeeds(&pb.AuthUserGetRequest{Name: user}) {
			j.succeeds(&pb.AuthEnableRequest{})
			j.succeeds(&pb.AuthUserAddRequest{Name: user, Password: "slow"})
			j.succeeds(&pb.AuthEnableRequest{})
		}
		j.succeeds(newPassword(user, "one"))
	}
	j.succeeds(&pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	j.succeeds(&pb.AuthEnableRequest{})
	j.logIn("root")
	j.as("root")
	j.succeeds(&pb.AuthUserDeleteRequest{Name: "root"})
}

// guard runs between two watch streams, because Rasputin ends one whose user loses its keys.
func (j *requestJudge) guard() {
	noWatches := &watchJudge{requestJudge: j, spoiled: true}
	for range 20 {
		j.succeeds(j.random.userRead())
		if change := j.random.userChange(); methodOf(change) != "AuthUserAdd" {
			j.succeeds(change)
		}
	}
	j.enable()
	j.random.guarded = true
	defer func() { j.random.guarded = false }()
	for i := 0; i < roundsInGuard && !j.parted; i++ {
		if j.random.oneIn(8) && !j.logIn(oneOf(j.random, users...)) {
			j.logIn("root")
		}
		if j.as(oneOf(j.random, "root", "root", "root", "anna")); j.random.oneIn(2) {
			j.succeeds(j.random.userChange())
		}
		j.as(oneOf(j.random, "anna", "anna", "anna", "anna", "ben", "ben", "root", "", "forger"))
		j.write(j.random.guardedWrite(), noWatches)
		if !j.parted {
			j.exchange(j.random.read(), j.random.read(), j.random.userRead())
		}
	}
	j.logIn("root")
	j.as("root")
	j.parted = !j.succeeds(&pb.AuthDisableRequest{})
	j.as("")
	j.compareStates()
}
