package registry_test

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"seedlog/cmd/seedlogtest"
)

func TestAPowerLossGivesNoIDAwayAgain(t *testing.T) {
	usual := map[string]*string{"cleanup.policy": new("compact")}
	unsynced := map[string]*string{"cleanup.policy": new("compact"), "flush.messages": new("1000")}
	for name, c := range map[string]struct {
		existing      map[string]*string
		denied, loses bool
	}{
		"a new topic":                            {denied: true},
		"an existing topic":                      {existing: usual, denied: true},
		"an unsynced topic":                      {existing: unsynced},
		"an unsynced topic without AlterConfigs": {existing: unsynced, denied: true, loses: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := seedlogtest.Start(t, seedlogtest.InMemory(), seedlogtest.Setting("allow.everyone.if.no.acl.found", "true"),
				seedlogtest.Setting("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
			admin := kadm.NewClient(newClient(t, cluster))
			if c.existing != nil {
				if _, err := admin.CreateTopic(t.Context(), 1, 1, c.existing, "_schemas"); err != nil {
					t.Fatal(err)
				}
			}
			if c.denied {
				acls := kadm.NewACLs().Allow("User:ANONYMOUS").Topics("_schemas").ResourcePatternType(kadm.ACLPatternLiteral)
				if _, err := admin.CreateACLs(t.Context(), acls.Operations(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs, kadm.OpCreate)); err != nil {
					t.Fatal(err)
				}
			}

			before := startInstance(t, cluster)
			before.expect(t, "POST /subjects/paid/versions", `{"schema":"\"long\""}`, 200, `"id":1,`)
			before.kill()
			cluster.Node(1).PowerOff()
			cluster.Start()

			after := startInstance(t, cluster)
			response := after.call("POST /subjects/refunded/versions", `{"schema":"\"int\""}`)
			var second struct{ ID int }
			if err := json.Unmarshal(response.Body.Bytes(), &second); err != nil || second.ID < 2 || (second.ID > 2) != c.loses {
				t.Errorf("the second schema gets %s", response.Body)
			}
			if c.loses {
				after.expect(t, "GET /schemas/ids/1", "", 404, "")
			} else {
				after.expect(t, "GET /schemas/ids/1", "", 200, "long")
			}
		})
	}
}
