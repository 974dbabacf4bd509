package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/node/config"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
)

// cordonProblem validates cordoned.log.dirs in a broker's overrides, and returns an error code and message, or
// 0. Only the broker being configured knows its log directories, so only it can check new paths. Any other
// broker accepts just "*" and paths that are already cordoned, which is enough to cordon and uncordon a broker
// that is down. A controller relies on the forwarding broker's check.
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
