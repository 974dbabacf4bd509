// Package declared makes a cluster match a file that declares its topics, settings, users, ACLs and quotas. It uses
// only Kafka's admin API, and a registry's REST API for the schemas.
//
//	ReadFiles ──File───┐
//	                   ├─> compare ──Plan──> Validate ──> send ──> Await
//	readState ──state──┘
//
// It never deletes a topic or a user, and never moves a replica. docs/apply.md describes the file.
package declared

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// File is the declared state of a cluster. What it does not name stays as it is.
type File struct {
	Settings []Setting // the defaults of all brokers
	Topics   []Topic
	Users    []User
	ACLs     []DeclaredACL
	HasACLs  bool // the file has the section, which may be empty
	Quotas   []Quota
	Schemas  []Schema
	// Warnings names the declarations that are left out, or that may not mean what their author wanted. They never stop Apply.
	Warnings []error
}

// Place says where something is declared, such as "cluster.yaml:12".
type Place string

// errorf returns an error that begins with the place, if there is one.
func (p Place) errorf(format string, args ...any) error {
	if p == "" {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s: %w", p, fmt.Errorf(format, args...))
}

// Setting is a dynamic setting.
type Setting struct {
	Place
	Name   string
	Value  *string // nil returns the setting to its default
	Secret bool    // the value comes from a file or a variable, and is never printed
}

// BrokerDefault stands for a number that the file leaves to the broker.
const BrokerDefault = -1

// Topic is a declared topic.
type Topic struct {
	Place
	Name       string
	Partitions int32
	Replicas   int16
	Settings   []Setting
	OnlyCreate bool // an existing topic stays as it is
}

// User is a user with SCRAM credentials.
type User struct {
	Place
	Name       string
	Password   string // empty if the user must exist already
	Mechanisms []Mechanism
}

// Mechanism is a SCRAM mechanism, by its number in Kafka's protocol.
type Mechanism int8

const (
	ScramSHA256 Mechanism = 1
	ScramSHA512 Mechanism = 2
)

// AllMechanisms are the mechanisms of a user that names none.
func AllMechanisms() []Mechanism { return []Mechanism{ScramSHA256, ScramSHA512} }

func (m Mechanism) String() string {
	if m == ScramSHA256 {
		return "SCRAM-SHA-256"
	}
	return "SCRAM-SHA-512"
}

// ACL is a single ACL.
type ACL struct {
	Principal, Host string
	Resource        kmsg.ACLResourceType
	Name            string
	Prefixed, Deny  bool
	Operation       kmsg.ACLOperation
}

// DeclaredACL is an ACL of a file.
type DeclaredACL struct {
	Place
	ACL
}

// ClusterName is the name of the cluster resource in ACLs.
const ClusterName = "kafka-cluster"

func (a ACL) pattern() kmsg.ACLResourcePatternType {
	if a.Prefixed {
		return kmsg.ACLResourcePatternTypePrefixed
	}
	return kmsg.ACLResourcePatternTypeLiteral
}

func (a ACL) permission() kmsg.ACLPermissionType {
	if a.Deny {
		return kmsg.ACLPermissionTypeDeny
	}
	return kmsg.ACLPermissionTypeAllow
}

// rule describes the ACL without its principal.
func (a ACL) rule() string {
	text := fmt.Sprintf("%s %s on %s", word(a.permission()), word(a.Operation), word(a.Resource))
	if a.Prefixed {
		text += " prefix"
	}
	if a.Resource != kmsg.ACLResourceTypeCluster {
		text += " " + printable(a.Name)
	}
	if a.Host != "*" {
		text += " from " + printable(a.Host)
	}
	return text
}

// word returns a name of Kafka's, such as DESCRIBE_CONFIGS, as a file spells it.
func word(name fmt.Stringer) string {
	return strings.ReplaceAll(strings.ToLower(name.String()), "_", "-")
}

// Quota is one quota of an entity.
type Quota struct {
	Place
	Entity Entity
	Name   string
	Value  *float64 // nil removes the quota
}

// entityTypes are the types of the parts of an Entity.
var entityTypes = [...]string{"user", "client-id", "ip"}

// Entity says whose quota is meant. It has one part for each of entityTypes.
type Entity [len(entityTypes)]struct {
	Named, Default bool
	Name           string
}

func (e Entity) String() string {
	var parts []string
	for i, part := range e {
		if part.Default {
			parts = append(parts, "default-"+entityTypes[i])
		} else if part.Named {
			parts = append(parts, entityTypes[i]+"="+printable(part.Name))
		}
	}
	return strings.Join(parts, " ")
}

// printable quotes text that is empty or would control a terminal.
func printable(text string) string {
	if text == "" || strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}
