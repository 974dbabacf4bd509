package container

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"seedlog/node/config"
)

func TestAControllerWithoutVotersIsFormattedOnlyBesideAQuorum(t *testing.T) {
	quorum, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer quorum.Close()
	format := func(dir, server string) error {
		cfg, _, err := config.Parse(map[string]string{
			"process.roles": "controller", "node.id": "1", "log.dirs": dir, "listeners": "CONTROLLER://127.0.0.1:0",
			"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": server,
		})
		if err != nil {
			t.Fatal(err)
		}
		return formatVolume(io.Discard, cfg, &imageInputs{}, 0)
	}
	const nobody = "127.0.0.1:0"
	dir := t.TempDir()
	err = format(dir, nobody)
	if files, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "KAFKA_INITIAL_CONTROLLERS") || len(files) > 0 {
		t.Errorf("alone: %v, with %d files", err, len(files))
	}
	if err := format(dir, quorum.Addr().String()); err != nil {
		t.Errorf("beside a quorum: %v", err)
	}
	if err := format(dir, nobody); err != nil {
		t.Errorf("at a restart: %v", err)
	}
}
