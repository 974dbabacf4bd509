package kubernetes

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/sasl"
)

// managedKey is the ConfigMap entry that lists the users that sync-users has set, one on each line. Only these
// users are ever deleted.
const managedKey = "users"

// user is an entry of the file that sync-users reads.
type user struct {
	Name string
	// Secret and Key locate the password. Without a Key, the password is generated once and stored in the Secret.
	Secret, Key string
	ACLs        []rule

	password string
}

func syncUsersCommand() *cobra.Command {
	var f cli.ClientFlags
	var file, state string
	c := &cobra.Command{
		Use:   "sync-users",
		Short: "Make SCRAM users and their ACLs match a file",
		Long: `Make SCRAM users and their ACLs match a file.

A user that an earlier run has set, and that the file no longer lists, is deleted with its ACLs. Other users are
left alone. The command retries until the cluster has accepted all changes.`,
		Example: "  seedlog kubernetes sync-users --file users.json --state seedlog-managed-users --command-config client.properties",
		Args:    cobra.NoArgs,
		RunE: inPod(func(ctx context.Context, c *cobra.Command, api *apiClient) error {
			users, err := readUsers(ctx, api, file)
			if err != nil {
				return err
			}
			return poll(ctx, c.ErrOrStderr(), func() (string, error) {
				err := f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
					return syncUsers(ctx, api, ref{"ConfigMap", state}, cl, users)
				})
				if err == nil || isBadInput(err) {
					return "", err
				}
				return err.Error(), nil
			})
		}),
	}
	f.Register(c)
	c.Flags().StringVar(&file, "file", "", "JSON file with the users, as the chart writes it")
	c.Flags().StringVar(&state, "state", "", "the ConfigMap that records which users this command has set")
	cli.Require(c, "file", "state")
	return c
}

// isBadInput reports whether the cluster has refused a user or an ACL, so that waiting cannot help.
func isBadInput(err error) bool {
	return slices.ContainsFunc([]error{kerr.InvalidRequest, kerr.UnsupportedVersion, kerr.PolicyViolation, kerr.UnacceptableCredential},
		func(refusal error) bool { return errors.Is(err, refusal) })
}

func readUsers(ctx context.Context, api *apiClient, file string) (users []user, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &users); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for i, u := range users {
		stored, err := u.readPassword(ctx, api)
		if err != nil {
			return nil, fmt.Errorf("the password of user %s: %w", u.Name, err)
		}
		users[i].password = strings.TrimRight(string(stored), "\r\n")
		if users[i].password == "" || !utf8.Valid(stored) {
			return nil, fmt.Errorf("the password of user %s in Secret %s is missing, empty or not UTF-8", u.Name, u.Secret)
		}
	}
	return users, nil
}

func (u user) readPassword(ctx context.Context, api *apiClient) ([]byte, error) {
	if u.Key == "" {
		return api.generatePassword(ctx, u.Secret)
	}
	secret, err := api.get(ctx, ref{"Secret", u.Secret})
	if err != nil {
		return nil, err
	}
	return base64.StdEncoding.DecodeString(secret.Data[u.Key])
}

func syncUsers(ctx context.Context, api *apiClient, state ref, cl *kgo.Client, users []user) error {
	data, err := api.data(ctx, state)
	if err != nil {
		return err
	}
	var names []string
	for _, u := range users {
		names = append(names, u.Name)
	}
	removed := without(strings.Fields(data[managedKey]), names)
	managed := slices.Concat(names, removed)
	// Record new users before creating them, so that an interrupted run leaves no user that a later run overlooks.
	if err := api.set(ctx, state, managedKey, strings.Join(managed, "\n")); err != nil {
		return err
	}
	if err := syncACLs(ctx, cl, managed, users); err != nil {
		return err
	}
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		if err := syncCredentials(ctx, cl, mechanism, users, removed); err != nil {
			return err
		}
	}
	return api.set(ctx, state, managedKey, strings.Join(names, "\n"))
}

func syncCredentials(ctx context.Context, cl *kgo.Client, mechanism kadm.ScramMechanism, users []user, removed []string) error {
	var deletions []kadm.DeleteSCRAM
	for _, name := range removed {
		deletions = append(deletions, kadm.DeleteSCRAM{User: name, Mechanism: mechanism})
	}
	var upserts []kadm.UpsertSCRAM
	for _, u := range users {
		upserts = append(upserts, kadm.UpsertSCRAM{User: u.Name, Mechanism: mechanism, Iterations: sasl.MinIterations, Password: u.password})
	}
	results, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, deletions, upserts)
	for _, r := range results.Sorted() {
		if r.Err != nil && !errors.Is(r.Err, kerr.ResourceNotFound) {
			return fmt.Errorf("user %s: %w", r.User, cli.Detailed(r.Err, r.ErrMessage))
		}
	}
	return err
}
