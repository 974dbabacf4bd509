package catalog

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"sync"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/registry/schema/protoschema"
)

// candidate is the schema of a request. It is parsed leniently, so that it finds a version that would be refused today.
// Its Definition has the text and the references that the registry would store, and `parsed` is that text.
type candidate struct {
	Definition
	parsed    schema.Schema
	normalize bool
	// printed is the hash of the text that Confluent's registry would store. lossy is set if its normalizing has lost something.
	printed [sha256.Size]byte
	lossy   bool

	given       Definition
	givenParsed schema.Schema
	// own has the stored text and references that the request prefers to all others.
	own Definition
	// key and orderKey are those of `parsed`, and the others are those of the given text. Most requests need none.
	key, orderKey, looseKey, topLevelKey func() string

	// contract is as given. inherited is that of a new version.
	contract, inherited contract
	// onlyContract is set if the request has no text, and so changes only the contract of the last version.
	onlyContract bool
	// beyondConfluent is set by checkValid if Confluent's registry would refuse the schema.
	beyondConfluent bool
	// storeErr is why the candidate cannot be stored, even by an import.
	storeErr error
}

func invalidSchema(d *Definition, err error) error {
	return Errorf(InvalidSchema, "Invalid %.20s schema: %.1000v", d.SchemaType(), err)
}

func (c *Catalog) newCandidate(subject string, d Definition, normalize bool) (n *candidate, err error) {
	d.tidy()
	if strings.TrimSpace(d.Text) == "" {
		return nil, Errorf(InvalidSchema, "Empty schema")
	}
	if d.References, err = c.pin(d.References); err != nil {
		return nil, err
	}
	lineEndErr := c.convertLineEnds(subject, &d)
	parsed, err := c.Parse(&d, schema.Lenient)
	if err != nil {
		return nil, cmp.Or(lineEndErr, invalidSchema(&d, err))
	}
	n = &candidate{Definition: d, parsed: parsed, given: d, givenParsed: parsed, own: d}
	n.contract, n.storeErr = parseContract(d.Metadata, d.RuleSet)
	n.storeErr = cmp.Or(lineEndErr, n.storeErr)
	n.inherited = c.inherit(subject, n.contract, newest(c.subjects[subject], false))
	// A serializer that has not asked for normalizing writes the message indexes of its own text.
	messages, indexed := parsed.(schema.Indexed)
	n.normalize = normalize || (c.EffectiveConfig(subject).normalizes() && (!indexed || !messages.NormalizingMovesMessages()))
	n.Text = parsed.Stored(n.normalize)
	if n.Text == "" { // a replay skips a record without a text, so the next schema would get the same ID
		n.storeErr = cmp.Or[error](n.storeErr, Errorf(InvalidSchema, "Empty schema: it has only comments"))
	}
	if n.normalize {
		n.References = normalizeReferences(d.References)
		n.own = n.Definition
		if !normalize && !c.nearestConfig(subject).normalizes() { // Confluent's registry has not normalized in this subject
			n.own.Text = parsed.Stored(false)
			n.own.References = d.References
		}
		if again, err := c.Parse(&n.Definition, schema.Lenient); err != nil {
			n.storeErr = invalidSchema(&d, err)
		} else {
			n.parsed = again
		}
	}

	printed := parsed.Text(n.normalize)
	n.printed = sha256.Sum256([]byte(printed))
	n.lossy = n.normalize && printed != n.Text

	n.key = sync.OnceValue(n.parsed.LookupKey)
	n.orderKey = sync.OnceValue(func() string { return orderKey(d.Type, n.parsed) })
	n.topLevelKey = sync.OnceValue(func() string { return topLevelKey(parsed) })
	n.looseKey = sync.OnceValue(func() string {
		if indexed && n.normalize {
			return messages.NormalizedLookupKey()
		}
		return SpellingKey(d.Type, parsed)
	})
	return n, nil
}

// convertLineEnds makes a .proto text whose lines end in CR readable. A text that the subject has stored stays as it is, so that
// it still finds its version. The error is for mixed line ends that hide a part of the text, which must not become a new version.
func (c *Catalog) convertLineEnds(subject string, d *Definition) error {
	if d.Type != schema.Protobuf || slices.ContainsFunc(visible(c.subjects[subject], false), func(v *stored) bool { return v.sameSource(d) }) {
		return nil
	}
	d.Text = protoschema.WithLineFeeds(d.Text)
	if err := protoschema.CheckLineEnds(d.Text); err != nil {
		return invalidSchema(d, err)
	}
	return nil
}

// pin replaces Latest by the present numbers.
func (c *Catalog) pin(references []Reference) ([]Reference, error) {
	if len(references) > schema.ReferencesMax {
		return nil, Errorf(InvalidSchema, "The schema has more than %d references.", schema.ReferencesMax)
	}
	references = slices.Clone(references)
	for i, r := range references {
		if r.Name == "" || r.Subject == "" {
			return nil, Errorf(InvalidSchema, "Each reference needs a name, a subject and a version.")
		}
		if last := newest(c.subjects[r.Subject], false); r.Version == Latest && last != nil {
			references[i].Version = last.Number
		}
	}
	return references, nil
}

// normalizeReferences sorts the references, and keeps the first of each name.
func normalizeReferences(references []Reference) (sorted []Reference) {
	for _, r := range references {
		if !slices.ContainsFunc(sorted, func(earlier Reference) bool { return earlier.Name == r.Name }) {
			sorted = append(sorted, r)
		}
	}
	slices.SortStableFunc(sorted, func(a, b Reference) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return sorted
}

// checkValid makes the checks that only a new schema must pass.
func (c *Catalog) checkValid(subject string, n *candidate) error {
	for _, r := range n.References {
		if v := c.find(r.Subject, r.Version); v == nil || v.Deleted {
			return Errorf(InvalidSchema, "The schema refers to version %d of the subject %q, which is deleted or missing.", r.Version, r.Subject)
		}
	}

	if _, err := c.Parse(&n.given, schema.Strict); err != nil {
		if _, standardErr := c.Parse(&n.given, schema.Standard); standardErr != nil {
			return invalidSchema(&n.given, err)
		}
		n.beyondConfluent = true
	}

	if err := n.checkNormalizing(c.EffectiveConfig(subject).ValidateNames); err != nil {
		return invalidSchema(&n.given, err)
	}
	return n.storeErr
}

// checkNormalizing makes all of Confluent's checks only if the config asks for them, because they refuse schemas that work.
func (n *candidate) checkNormalizing(validateNames *bool) error {
	switch {
	case !n.normalize, validateNames != nil && !*validateNames:
		return nil
	case validateNames != nil:
		return n.givenParsed.CheckNormalizable()
	case n.givenParsed.CheckNormalizable() == nil:
		return nil
	}
	n.beyondConfluent = true
	return n.givenParsed.CheckStorable()
}
