package rest

import (
	"maps"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/catalog"
	"seedlog/cmd/internal/registry/schema"
)

// versionBody is a version in a response. Each operation clears the fields that Confluent's registry leaves out of it.
type versionBody struct {
	Subject string `json:"subject,omitempty"`
	Number  int    `json:"version,omitempty"`
	ID      *int   `json:"id,omitempty"`
	GUID    string `json:"guid"`
	catalog.Definition
	MaxID       int      `json:"maxId,omitempty"`
	TimestampMs int64    `json:"ts,omitempty"`
	Deleted     *bool    `json:"deleted,omitempty"`
	Aliases     []string `json:"aliases,omitempty"`
}

// bodyOf returns the response for a version. The response to a registration needs the GUID too: without it, Java's
// HeaderSchemaIdSerializer writes the same GUID into the records of every schema.
func bodyOf(r *request, c *catalog.Catalog, v catalog.Version) (body versionBody, err error) {
	body = versionBody{
		Subject: v.Subject, Number: v.Number, ID: &v.ID, GUID: v.GUID().String(), Definition: v.Definition, TimestampMs: v.TimestampMs, Deleted: &v.Deleted,
	}
	body.Type = v.SchemaType()

	format := strings.ToLower(r.query.Get("format"))
	body.Text, err = formatted(c, &v.Definition, format)
	if err != nil && format == "resolved" { // the response has the references, so the client can still resolve them
		body.Text = v.Text
		err = nil
		if !slices.Contains(r.responseHeader.Values(IgnoredHeader), "format") {
			r.responseHeader.Add(IgnoredHeader, "format")
		}
	}
	return body, err
}

// brief leaves out the time and the state of a version that is not deleted.
func (b versionBody) brief() versionBody {
	if !*b.Deleted {
		b.TimestampMs = 0
		b.Deleted = nil
	}
	return b
}

// formatted applies the parameter `format`. A client may ask for one before it knows the schema's type.
func formatted(c *catalog.Catalog, d *catalog.Definition, format string) (text string, err error) {
	asStored := format == "" || format == "default"
	switch format {
	case "resolved":
		asStored = len(d.References) == 0
	case "serialized", "ignore_extensions":
		asStored = d.Type != schema.Protobuf
	}
	if asStored {
		return d.Text, nil
	}
	parsed, err := c.Parse(d, schema.Lenient)
	if err == nil {
		text, err = parsed.Format(format)
	}
	if err != nil {
		return "", catalog.Errorf(catalog.InvalidSchema, "The schema cannot be returned in this format: %.1000v", err)
	}
	return text, nil
}

func bodyOfID(r *request, c *catalog.Catalog, id int) (versionBody, error) {
	v, err := c.VersionWithID(id, r.subject)
	if err != nil {
		return versionBody{}, err
	}
	body, err := bodyOf(r, c, v)
	body.ID = nil
	if r.flag("fetchMaxId") {
		body.MaxID = c.HighestID()
	}
	return body, err
}

func schemaByID(r *request, c *catalog.Catalog) (any, error) { return bodyOfID(r, c, r.id) }

func textByID(r *request, c *catalog.Catalog) (any, error) {
	body, err := bodyOfID(r, c, r.id)
	return plainText(body.Text), err
}

func schemaByGUID(r *request, c *catalog.Catalog) (any, error) {
	id, err := c.IDOf(r.PathValue("guid"))
	if err != nil {
		return nil, err
	}
	body, err := bodyOfID(r, c, id)
	body.Subject = ""
	body.Number = 0
	return body, err
}

func idsOfGUID(r *request, c *catalog.Catalog) (any, error) {
	ids := []map[string]any{}
	if id, err := c.IDOf(r.PathValue("guid")); err == nil {
		ids = append(ids, map[string]any{"context": ".", "id": id})
	}
	return ids, nil
}

func subjectsOfID(r *request, c *catalog.Catalog) (any, error) {
	versions, err := c.VersionsOf(r.id, r.flag("deleted"))
	subjects := []string{}
	for _, v := range versions {
		subjects = append(subjects, v.Subject)
	}
	return page(r, slices.Compact(subjects)), err
}

func versionsOfID(r *request, c *catalog.Catalog) (any, error) {
	type pair struct {
		Subject string `json:"subject"`
		Version int    `json:"version"`
	}
	versions, err := c.VersionsOf(r.id, r.flag("deleted"))
	pairs := []pair{}
	for _, v := range versions {
		pairs = append(pairs, pair{v.Subject, v.Number})
	}
	return page(r, pairs), err
}

func listSchemas(r *request, c *catalog.Catalog) (any, error) {
	var aliases map[string][]string
	if r.flag("aliases") {
		aliases = c.Aliases(subjectPrefix(r))
	}
	subjects := slices.AppendSeq(c.Subjects(subjectPrefix(r), r.flag("deleted")), maps.Keys(aliases))
	slices.Sort(subjects)
	var all []catalog.Version
	for _, subject := range slices.Compact(subjects) {
		versions, err := c.Versions(subject, r.flag("deleted"))
		if err == nil && r.flag("latestOnly") { // an alias may stand for a missing subject
			versions = versions[len(versions)-1:]
		}
		all = append(all, versions...)
	}
	if ruleType := r.query.Get("ruleType"); ruleType != "" {
		all = slices.DeleteFunc(all, func(v catalog.Version) bool { return !v.HasRule(ruleType) })
	}
	bodies := []versionBody{}
	for _, v := range page(r, all) {
		body, err := bodyOf(r, c, v)
		if err != nil {
			return nil, err
		}
		body.Aliases = aliases[v.Subject]
		bodies = append(bodies, body.brief())
	}
	return bodies, nil
}
