package rest

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
)

// subjectPrefix returns the parameter without the names of all contexts or of the default one.
func subjectPrefix(r *request) string {
	return strings.TrimPrefix(strings.TrimPrefix(r.query.Get("subjectPrefix"), ":*:"), ":.:")
}

func listSubjects(r *request, c *catalog.Catalog) (any, error) {
	subjects := c.Subjects(subjectPrefix(r), r.flag("deleted") || r.deletedOnly())
	if r.deletedOnly() {
		subjects = slices.DeleteFunc(subjects, func(subject string) bool {
			_, err := c.Version(subject, catalog.Latest, false)
			return err == nil
		})
	}
	return page(r, subjects), nil
}

func listVersions(r *request, c *catalog.Catalog) (any, error) {
	deletedOnly := r.deletedOnly()
	versions, err := c.Versions(r.subject, r.flag("deleted") || deletedOnly)
	numbers := []int{}
	for _, v := range versions {
		if v.Deleted || !deletedOnly {
			numbers = append(numbers, v.Number)
		}
	}
	return page(r, numbers), err
}

func versionOfPath(r *request, c *catalog.Catalog) (versionBody, error) {
	v, err := c.Version(r.subject, r.version, r.flag("deleted"))
	if err != nil {
		return versionBody{}, err
	}
	return bodyOf(r, c, v)
}

func getVersion(r *request, c *catalog.Catalog) (any, error) { return versionOfPath(r, c) }

func textOfVersion(r *request, c *catalog.Catalog) (any, error) {
	v, err := versionOfPath(r, c)
	return plainText(v.Text), err
}

func referencedBy(r *request, c *catalog.Catalog) (any, error) {
	ids, err := c.ReferencedBy(r.subject, r.version)
	return page(r, ids), err
}

func latestWithMetadata(r *request, c *catalog.Catalog) (any, error) {
	names, values := r.query["key"], r.query["value"]
	if len(names) != len(values) {
		return nil, catalog.Errorf(http.StatusUnprocessableEntity, "Each parameter key needs one parameter value.")
	}
	properties := map[string]string{}
	for i, name := range names {
		properties[name] = values[i]
	}
	v, err := c.LatestWith(r.subject, properties, r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return bodyOf(r, c, v)
}

func lookUp(r *request, c *catalog.Catalog) (any, error) {
	v, err := c.LookUp(r.subject, r.given.Definition, r.flag("normalize"), r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	body, err := bodyOf(r, c, v)
	return body.brief(), err
}

// register returns the stored schema, because Java's serializers go on with its text and its rules.
func register(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	v, records, err := c.Register(r.subject, r.given, r.flag("normalize"))
	if err != nil {
		return nil, nil, err
	}
	if len(records) > 0 && r.propagatesTags && mayHaveTags(c, r.subject) {
		return nil, nil, errTags // the new version would lack them
	}
	body, err := bodyOf(r, c, v)
	body.Subject = ""
	return body.brief(), records, err
}

// mayHaveTags looks in the text of the last version for the property of Avro and JSON Schema, and for the option of Protobuf.
func mayHaveTags(c *catalog.Catalog, subject string) bool {
	last, _ := c.Version(subject, catalog.Latest, false) // a missing subject has no text
	return strings.Contains(last.Text, "confluent:tags") || (strings.Contains(last.Text, "_meta)") && strings.Contains(last.Text, "tags"))
}

func checkCompatibility(r *request, c *catalog.Catalog) (any, error) {
	problems, err := c.Check(r.subject, r.version, r.given.Definition, r.flag("normalize"))
	if refused, ok := errors.AsType[*catalog.Error](err); ok && refused.Code == catalog.InvalidSchema && r.flag("verbose") {
		problems = []string{refused.Message}
		err = nil
	}
	body := map[string]any{"is_compatible": len(problems) == 0}
	if r.flag("verbose") {
		body["messages"] = append([]string{}, problems...)
	}
	return body, err
}

func deleteSubject(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	return c.DeleteSubject(r.subject, r.flag("permanent"))
}

func deleteVersion(r *request, c *catalog.Catalog) (any, []catalog.Record, error) {
	return c.DeleteVersion(r.subject, r.version, r.flag("permanent"))
}
