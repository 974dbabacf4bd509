package api

// Only a broker can read its own key stores. It therefore checks changes to its TLS and SASL
// settings itself, and removes the resources that fail before the controller sees the request.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/internal/acl"
	"seedlog/node/meta"
)

func (s *Service) screenIncrementalConfigs(t *task.T, from *caller, req *kmsg.IncrementalAlterConfigsRequest) []kmsg.IncrementalAlterConfigsResponseResource {
	own := func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
		return s.isSelf(r.ResourceType, r.ResourceName)
	}
	i := slices.IndexFunc(req.Resources, own)
	if i < 0 {
		return nil
	}
	res, touched := req.Resources[i], false
	next := s.Image().Config(meta.BrokerResource, res.ResourceName).Map()
	for _, c := range res.Configs {
		if config.IsSecurity(c.Name) {
			touched = true
			applyConfigOp(next, c)
		}
	}
	if !touched {
		return nil
	}
	code, message := s.securityProblem(t, from, next)
	if code == 0 {
		return nil
	}
	req.Resources = slices.DeleteFunc(req.Resources, own)
	return []kmsg.IncrementalAlterConfigsResponseResource{
		{ResourceType: res.ResourceType, ResourceName: res.ResourceName, ErrorCode: code, ErrorMessage: message},
	}
}

func (s *Service) screenConfigs(t *task.T, from *caller, req *kmsg.AlterConfigsRequest) []kmsg.AlterConfigsResponseResource {
	own := func(r kmsg.AlterConfigsRequestResource) bool { return s.isSelf(r.ResourceType, r.ResourceName) }
	i := slices.IndexFunc(req.Resources, own)
	if i < 0 {
		return nil
	}
	res, next := req.Resources[i], map[string]string{}
	for _, c := range res.Configs {
		if c.Value != nil {
			next[c.Name] = *c.Value
		}
	}
	code, message := s.securityProblem(t, from, next)
	if code == 0 {
		return nil
	}
	req.Resources = slices.DeleteFunc(req.Resources, own)
	return []kmsg.AlterConfigsResponseResource{
		{ResourceType: res.ResourceType, ResourceName: res.ResourceName, ErrorCode: code, ErrorMessage: message},
	}
}

func (s *Service) isSelf(kind kmsg.ConfigResourceType, name string) bool {
	return kind == kmsg.ConfigResourceTypeBroker && name == decimal(int64(s.NodeID))
}

// securityProblem says why this broker cannot use the overrides, or returns 0. It reads the
// files that they name, so it authorizes the caller first.
func (s *Service) securityProblem(t *task.T, from *caller, overrides map[string]string) (code int16, message *string) {
	if code := from.Authorize(acl.AlterConfigs, acl.Cluster()); code != 0 || s.CheckSecurity == nil {
		return code, nil
	}
	stored := s.Image().Config(meta.BrokerResource, decimal(int64(s.NodeID)))
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		if old, set := stored.Get(name); set && old == overrides[name] {
			continue
		}
		if d := config.BrokerDef(name); d == nil || d.Scope == config.ReadOnly {
			delete(overrides, name) // the controller refuses it
		} else if err := config.CheckSecurityChange(name); err != nil {
			return kerr.InvalidRequest.Code, textOrNil(err.Error())
		}
	}
	cfg := s.Config().WithDynamic(overrides, s.Image().Config(meta.BrokerResource, "").Map())
	if err := s.CheckSecurity(t, cfg); err != nil {
		return kerr.InvalidRequest.Code, textOrNil(err.Error())
	}
	return 0, nil
}

// applyConfigOp applies a valid operation. The controller reports an invalid one.
func applyConfigOp(overrides map[string]string, c kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	switch {
	case c.Op == kmsg.IncrementalAlterConfigOpDelete:
		delete(overrides, c.Name)
	case c.Value == nil:
	case c.Op == kmsg.IncrementalAlterConfigOpSet:
		overrides[c.Name] = *c.Value
	default:
		current, set := overrides[c.Name]
		if !set {
			current = config.BrokerDef(c.Name).Default
		}
		overrides[c.Name] = config.EditList(current, *c.Value, c.Op == kmsg.IncrementalAlterConfigOpSubtract)
	}
}
