package migrate

import (
	"context"
	"fmt"
)

// stemsQuery shows which version of Snowball's English stemmer a server has. The versions differ in
// words such as these.
const stemsQuery = `SELECT word, pg_catalog.to_tsvector('pg_catalog.english', word) FROM pg_catalog.unnest(ARRAY[
	'added', 'egged', 'emergency', 'evening', 'geologist', 'international', 'lateral', 'organization', 'pasted', 'university']) word ORDER BY word`

// noteOtherStems warns if searches on the target may miss the words in copied values. Indexes, generated
// columns and materialized views need no warning, because the target computes them.
func (p *planner) noteOtherStems(ctx context.Context, target connection) error {
	columns := p.query(ctx, `WITH RECURSIVE stemmed (type) AS (
			SELECT unnest(ARRAY['tsvector', 'tsquery']::regtype[])::oid UNION
			SELECT t.oid FROM stemmed, pg_type t LEFT JOIN pg_attribute ON attrelid = typrelid WHERE type IN (typelem, typbasetype, atttypid))
		SELECT attrelid, format('%s.%I', attrelid::regclass, attname) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
		WHERE atttypid IN (TABLE stemmed) AND relkind IN ('r', 'p') AND NOT relispartition AND attgenerated = '' ORDER BY 2`)
	if len(columns) == 0 {
		return nil
	}
	ours, err := target.query(ctx, stemsQuery)
	if err != nil && refusalOf(err) == "" { // a target without text search refuses the tables too
		return fmt.Errorf("target: %w", err)
	}
	var reason string
	for i, theirs := range p.query(ctx, stemsQuery) {
		if reason == "" && i < len(ours) && theirs[1] != ours[i][1] {
			reason = fmt.Sprintf("the source stems %q as %s, and Fasti as %s", theirs[0], theirs[1], ours[i][1])
		}
	}
	for _, row := range p.query(ctx, `SELECT name FROM current_setting('default_text_search_config') name WHERE name !~ '^(pg_catalog\.)?(english|simple)$'`) {
		reason = "the source stems words with the configuration " + row[0] + ", which Fasti lacks"
	}
	for _, column := range columns {
		if reason != "" && p.objects[relationClass+column[0]] != nil {
			p.notes = append(p.notes, fmt.Sprintf("searches can miss words in %s, because %s; compute its tsvector or tsquery values again after the migration", column[1], reason))
		}
	}
	return nil
}
