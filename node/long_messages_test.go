package node_test

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A protocol string has at most 32,767 bytes. An error message must fit even if it quotes a name of that
// length.
func TestErrorMessagesFitIntoAString(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	w, name := r.raw(), strings.Repeat("x", math.MaxInt16)
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
	configs := w.ask(&kmsg.DescribeConfigsRequest{Version: 2, Resources: resources})
	users := w.ask(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: name}}})
	updates := []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: name, MaxVersionLevel: 1, UpgradeType: 1}}
	features := w.ask(&kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: 30_000, FeatureUpdates: updates})
	voter := w.ask(&kmsg.RemoveRaftVoterRequest{ClusterID: &name})
	for api, message := range map[string]*string{
		"DescribeConfigs":              configs.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorMessage,
		"DescribeUserScramCredentials": users.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].ErrorMessage,
		"UpdateFeatures":               features.(*kmsg.UpdateFeaturesResponse).ErrorMessage,
		"RemoveRaftVoter":              voter.(*kmsg.RemoveRaftVoterResponse).ErrorMessage,
	} {
		if message == nil || len(*message) > math.MaxInt16 {
			t.Errorf("%s has no error message that a string can hold", api)
		}
	}
}
