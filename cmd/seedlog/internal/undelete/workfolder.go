package undelete

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/seedlog/internal/inprocess"
	"seedlog/node"
	"seedlog/node/config"
)

const spareClusterID = "seedlog-undelete"

// workFolder is the path of the folder with the spare node and the plan. The command makes it, and owns all of it.
type workFolder string

// findWorkFolder returns the folder for some topics of a cluster. It need not exist.
func findWorkFolder(parent, clusterID string, topics []string) (workFolder, error) {
	if parent == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return "", fmt.Errorf("pass --work-dir, because %w", err)
		}
		parent = cache
	}

	sum := sha256.Sum256([]byte(clusterID + " " + strings.Join(topics, " ")))
	path, err := filepath.Abs(filepath.Join(parent, fmt.Sprintf("seedlog-undelete-%x", sum[:8])))
	if strings.Contains(path, ",") { // it would split log.dirs
		return "", fmt.Errorf("pass a --work-dir without a comma, instead of %s", parent)
	}
	return workFolder(path), err
}

func (w workFolder) path(name string) string { return filepath.Join(string(w), name) }

const planFile = "plan.json"

// load returns the plan of an earlier run, or nil if there is none.
func (w workFolder) load() (*plan, error) {
	data, err := os.ReadFile(w.path(planFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	p := new(plan)
	if err := json.Unmarshal(data, p); err != nil || p.Report == nil {
		return nil, fmt.Errorf("%s is damaged: remove its folder, and run the command again", w.path(planFile))
	}
	return p, nil
}

// save replaces the plan in one step.
func (w workFolder) save(p *plan) error {
	file, err := os.Create(w.path(planFile + ".tmp"))
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(file).Encode(p), file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), w.path(planFile))
}

// reset empties the folder for a new plan. Only the user can read it, because it gets the topics' records.
func (w workFolder) reset(p *plan) error {
	if err := w.remove(); err != nil {
		return err
	}
	if err := os.MkdirAll(w.path("store"), 0o700); err != nil {
		return err
	}
	return w.save(p)
}

// remove removes the plan first, so that no later run trusts a folder that is partly gone.
func (w workFolder) remove() error {
	if err := os.Remove(w.path(planFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.RemoveAll(string(w))
}

// config returns the spare node's settings. A restore with ACLs needs an authorizer, and the brokers do not log in.
func (w workFolder) config(listen string) (*config.Config, error) {
	cfg, _, err := config.Parse(map[string]string{
		"node.id":                          "1",
		"listeners":                        "PLAINTEXT://" + listen,
		"log.dirs":                         w.path("data"),
		"auto.create.topics.enable":        "false",
		"offsets.topic.replication.factor": "1",
		"remote.log.storage.system.enable": "true",
		"remote.storage.dir":               w.path("store"),
		"authorizer.class.name":            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                      "User:ANONYMOUS",
	})
	return cfg, err
}

// serve runs the spare node until fn returns.
func (w workFolder) serve(listen string, fn func(addr string) error) error {
	cfg, err := w.config(listen)
	if err != nil {
		return err
	}
	objects, release, err := stores.Open(cfg)
	if err != nil {
		return err
	}
	defer release()

	log, err := os.OpenFile(w.path("node.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()

	return inprocess.RunConfig(cfg, slog.New(slog.NewTextHandler(log, nil)), fn, func(h *node.Host) {
		h.Objects = objects
		h.Format = false // a missing directory must not pass for an empty topic
	})
}
