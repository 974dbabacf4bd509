package harness

import (
	"slices"
	"strconv"

	"seedlog/node/config"
	"seedlog/node/meta"
)

// resolvedSettings is the last result of [Server.SettingsIn], with its inputs. The checks ask for every batch, and
// resolving all settings costs more than simulating one.
type resolvedSettings struct {
	static      *config.Config
	own, shared meta.Config
	result      *config.Config
}

// SettingsIn returns the node's configuration with the dynamic broker settings of image applied.
func (s *Server) SettingsIn(image *meta.Image) *config.Config {
	own := image.Config(meta.BrokerResource, strconv.Itoa(int(s.ID)))
	shared := image.Config(meta.BrokerResource, "")
	if len(own)+len(shared) == 0 {
		return s.Config
	}

	last := &s.resolved
	if last.static != s.Config || !slices.Equal(last.own, own) || !slices.Equal(last.shared, shared) {
		*last = resolvedSettings{s.Config, own, shared, s.Config.WithDynamic(own.Map(), shared.Map())}
	}
	return last.result
}
