package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loggers compares how Kafka and Seedlog describe and alter the BROKER_LOGGER config resource. It uses the
// root logger, which is the only one that both have.
func loggers(p *pair) {
	describe := func(what, node string) {
		p.send(what, kmsg.DescribeConfigs, 4, fmt.Sprintf(`IncludeSynonyms:true Resources:[{ResourceType:8 ResourceName:'%s' ConfigNames:[root nope]}]`, node))
	}
	alter := func(what, fields string) { p.send(what, kmsg.IncrementalAlterConfigs, 1, fields) }
	resource := func(node, changes string) string {
		return fmt.Sprintf(`{ResourceType:8 ResourceName:'%s' Configs:[%s]}`, node, changes)
	}
	for _, level := range []string{"TRACE", "DEBUG", "INFO", "ERROR", "FATAL", "WARN"} {
		alter("set "+level, "Resources:["+resource("1", "{Name:root Op:0 Value:"+level+"}")+"]")
		describe("after "+level, "1")
	}
	const info = "{Name:root Op:0 Value:INFO}"
	alter("validate only", "ValidateOnly:true Resources:["+resource("1", info)+"]")
	alter("a resource twice", "Resources:["+resource("1", info)+" "+resource("1", info)+"]")
	for _, changes := range []string{
		"", "{Name:root Op:0 Value:info}", "{Name:root Op:0 Value:OFF}", "{Name:root Op:0 Value:''}", "{Name:root Op:0}", "{Name:root Op:1}",
		"{Name:root Op:2 Value:INFO}", "{Name:root Op:3 Value:INFO}", "{Name:root Op:9 Value:INFO}", "{Name:nope Op:1}",
		info + " {Name:nope Op:0 Value:INFO}", info + " " + info,
	} {
		alter("changes "+changes, "Resources:["+resource("1", changes)+"]")
	}
	for _, node := range []string{"9", "x", ""} {
		alter("node '"+node+"'", "Resources:["+resource(node, info)+"]")
		describe("node '"+node+"'", node)
	}
	p.send("not incremental", kmsg.AlterConfigs, 2, "Resources:["+resource("1", "{Name:root Value:INFO}")+"]")
	describe("after the refused changes", "1")
}
