package api

// AlterUserScramCredentials sets and deletes SCRAM credentials (KIP-554).
//
// Changes by version:
//
//	0  flexible

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/meta"
)

func (s *Service) alterScramCredentials(t *task.T, r *conn.Request, req *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	// Copy these slices, because they point into the request frame. The controller might read them after a timeout
	// has freed the frame.
	for i := range req.Upsertions {
		u := &req.Upsertions[i]
		u.Salt = slices.Clone(u.Salt)
		u.SaltedPassword = slices.Clone(u.SaltedPassword)
	}
	resp, err := s.propose(t, r, req, decideMaxMs)
	if err != nil {
		return failScramChanges(req, errorCode(err), ptr(err.Error()))
	}
	return resp
}

// failScramChanges returns the same error for each user of a request.
func failScramChanges(req *kmsg.AlterUserSCRAMCredentialsRequest, code int16, message *string) kmsg.Response {
	var users []string
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	slices.Sort(users)
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, user := range slices.Compact(users) {
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: message})
	}
	return resp
}

// scramChangesVisible reports whether the image has the changes that succeeded.
func scramChangesVisible(image *meta.Image, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) bool {
	changed := map[string]bool{}
	for _, r := range resp.Results {
		changed[r.User] = r.ErrorCode == 0
	}
	for _, d := range req.Deletions {
		if changed[d.Name] && image.ScramCredential(d.Mechanism, d.Name) != nil {
			return false
		}
	}
	for _, u := range req.Upsertions {
		if c := image.ScramCredential(u.Mechanism, u.Name); changed[u.Name] && (c == nil || !bytes.Equal(c.Salt, u.Salt)) {
			return false
		}
	}
	return true
}
