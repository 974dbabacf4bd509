package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/config"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
)

// cordonProblem says why a broker cannot have the overrides' cordoned.log.dirs, or returns 0. Only a
// broker knows its own directories. Another broker accepts * and the entries that are set already, so
// that one which is down can be cordoned and uncordoned. A controller trusts the broker that forwards.
func (s *Service) cordonProblem(from *caller, broker string, overrides map[string]string) (code int16, message *string) {
	stored, _ := s.Image().Config(meta.BrokerResource, broker).Get(config.CordonedLogDirs)
	for _, dir := range config.SplitList(overrides[config.CordonedLogDirs]) {
		if s.role == Controller || broker == "" || dir == config.CordonAll || slices.Contains(config.SplitList(stored), dir) {
			continue
		}
		if code := from.Authorize(acl.AlterConfigs, acl.Cluster()); code != 0 {
			return code, nil
		}
		if broker != decimal(int64(s.NodeID)) {
			return kerr.InvalidConfig.Code, ptr("a broker must check the directories in cordoned.log.dirs: send the request to the broker that it changes")
		}
		if err := s.Config().CheckCordoned(dir); err != nil {
			return kerr.InvalidRequest.Code, textOrNil(err.Error())
		}
	}
	return 0, nil
}
