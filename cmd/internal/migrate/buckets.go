package migrate

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// This file decides which stored buckets of a continuous aggregate are frozen. A bucket that differs
// from its raw rows has lost rows, was computed before a joined table changed, or awaits a refresh.
// Computing the first two kinds again loses history, and freezing the last kind hides rows.

// The verdicts of bucketsQuery.
const (
	expiredVerdict = "expired"
	pendingVerdict = "pending"
	roundedVerdict = "rounded"
	absentVerdict  = "absent"
	unknownVerdict = "unknown"
)

// bucketRange is a run of stored buckets. All bounds are inclusive.
type bucketRange struct {
	// first and last are values of the bucket's column.
	first, last string
	// from and to are the times that the buckets cover, as Fasti counts them.
	from, to string
}

// bucketsQuery judges the stored buckets that differ from their raw rows. A bucket [b, e) "has
// chunks" if the raw table has chunks for all of that time. It "awaits its refresh" if an invalidation
// covers it and a running policy will reach it. The first rule that applies decides:
//
//  1. A bucket that has not ended is pending, because a frozen one would ignore new rows.
//  2. A bucket that has chunks is pending if it awaits its refresh.
//  3. A bucket without raw rows has expired.
//  4. So has a bucket before such a one, if no bucket between them equals its raw rows. It has
//     only late rows.
//  5. So has a bucket that lacks chunks, if the previous one has no raw rows, or a retention has run.
//  6. So has a bucket in which the log of invalidations still shows a dropped chunk. Such an entry
//     begins where there is no chunk, or has just the bounds of one that a late row has created again.
//  7. Any other bucket is pending if it awaits its refresh, and otherwise unknown.
//
// Two verdicts come before those rules, for buckets that no invalidation covers. Such a bucket is absent if
// it is not stored. It is rounded if it nearly equals its raw rows, and nothing else can have changed.
//
// Each result row has a verdict, the number of buckets and a bucketRange. An expired range has about
// 50,000 rows at most, which one transaction can store.
const bucketsQuery = `WITH buckets AS (
	SELECT *, least({end}, lead(b) OVER (ORDER BY b)) AS e FROM ({comparison}) compared
), invalidations (lowest, highest) AS MATERIALIZED (
	{invalidations}
), slices AS (
	SELECT range_start, range_end, range_start > max(range_end) OVER (ORDER BY range_start, range_end ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS follows_gap
	FROM _timescaledb_catalog.dimension_slice WHERE dimension_id = (SELECT min(id) FROM _timescaledb_catalog.dimension WHERE hypertable_id = {rawID})
), chunks AS (
	SELECT min(range_start) AS range_start, max(range_end) AS range_end
	FROM (SELECT *, count(*) FILTER (WHERE follows_gap) OVER (ORDER BY range_start, range_end) AS run FROM slices) s GROUP BY run
), changes AS (
	SELECT lowest_modified_value AS range_start, greatest_modified_value AS range_end,
		NOT EXISTS (SELECT FROM chunks WHERE range_start <= lowest_modified_value AND lowest_modified_value < range_end) AS is_gone
	FROM _timescaledb_catalog.continuous_aggs_hypertable_invalidation_log WHERE hypertable_id = {rawID}
), drops AS (
	SELECT range_start, range_end FROM changes WHERE is_gone
		OR EXISTS (SELECT FROM changes WHERE is_gone) AND (range_start, range_end) IN (SELECT range_start, range_end FROM slices)
), refreshes AS (
	SELECT config->>'start_offset' AS age FROM timescaledb_information.jobs
	WHERE proc_name = 'policy_refresh_continuous_aggregate' AND config->>'mat_hypertable_id' = '{id}' AND scheduled
), retentions AS (
	SELECT config->>'drop_after' AS age FROM timescaledb_information.jobs JOIN timescaledb_information.job_stats USING (job_id)
	WHERE proc_name = 'policy_retention' AND config->>'hypertable_id' = '{rawID}' AND total_successes > 0
), evidence AS (
	SELECT *, EXISTS (SELECT FROM chunks WHERE range_start <= {unix b} AND {unix e} <= range_end) AS has_chunks,
		EXISTS (SELECT FROM refreshes WHERE age IS NULL OR b >= {age ago}) AS has_policy,
		NOT is_equal AND EXISTS (SELECT FROM invalidations WHERE lowest < {unix e} AND {unix b} <= highest) AS is_invalid,
		min(b) FILTER (WHERE computed = 0) OVER later AS next_without_rows,
		min(b) FILTER (WHERE is_equal OR is_near AND NOT {other inputs}) OVER later AS next_intact,
		lag(computed = 0) OVER (ORDER BY b) AS follows_expired
	FROM buckets WINDOW later AS (ORDER BY b DESC)
), judged AS (
	SELECT *, CASE WHEN is_equal OR stored = 0 AND is_invalid THEN NULL
		WHEN stored = 0 THEN 'absent'
		WHEN is_near AND NOT is_invalid AND NOT {other inputs} THEN 'rounded'
		WHEN NOT ({ended}) OR has_chunks AND is_invalid AND has_policy THEN 'pending'
		WHEN computed = 0 OR next_without_rows < next_intact OR next_without_rows IS NOT NULL AND next_intact IS NULL THEN 'expired'
		WHEN NOT has_chunks AND (follows_expired OR EXISTS (SELECT FROM retentions WHERE b < {age ago})) THEN 'expired'
		WHEN EXISTS (SELECT FROM drops WHERE range_start < {unix e} AND {unix b} < range_end) THEN 'expired'
		WHEN is_invalid AND has_policy THEN 'pending'
		ELSE '{unknown}' END AS verdict
	FROM evidence
), runs AS (
	SELECT *, count(*) FILTER (WHERE verdict IS DISTINCT FROM 'expired') OVER w AS run, div(sum(stored) OVER w, 50000) AS part FROM judged WINDOW w AS (ORDER BY b)
)
SELECT verdict, count(*), min(b), max(b), {first}, {next} - 1 FROM runs WHERE verdict IS NOT NULL
GROUP BY verdict, CASE verdict WHEN 'expired' THEN ARRAY[run, part] END ORDER BY 3`

// bucketsQuery fills in that query. unknown is the verdict for the buckets that no rule explains.
func (a *aggregate) bucketsQuery(c *comparison, unknown string) string {
	width, zone := literal(a.width), literal(a.zone)
	end, ended, ageAgo := "b + "+width+"::interval", "e <= now()", "now() - age::interval"
	// These formats convert a time to a number as Fasti counts it, and as the bounds of chunks do.
	number := "(extract(epoch FROM %s::timestamp - '2000-01-01'::timestamp) * 1000000)::int8"
	unix := "extract(epoch FROM %s::timestamp)::numeric * 1000000"
	switch a.bucket.layout {
	case "":
		end, ended, number, unix = "b + "+width+"::int8", "computed = 0 OR b < (SELECT max(b) FROM buckets)", "%s", "%s"
		if ageAgo = "NULL"; a.integerNow != "" {
			ageAgo = "(SELECT " + a.integerNow + "()) - age::numeric"
		}
	case dateLayout:
		number = "(%s::date - '2000-01-01'::date)"
	case zonedLayout:
		end = fmt.Sprintf("(b AT TIME ZONE %s + %s::interval) AT TIME ZONE %[1]s", zone, width)
	}
	return strings.NewReplacer("{end}", end, "{ended}", ended, "{age ago}", ageAgo, "{unknown}", unknown,
		"{first}", fmt.Sprintf(number, "min(b)"), "{next}", fmt.Sprintf(number, "max(e)"), "{unix b}", fmt.Sprintf(unix, "b"), "{unix e}", fmt.Sprintf(unix, "e"),
		"{id}", a.id, "{rawID}", a.rawID, "{invalidations}", a.invalidations, "{other inputs}", strconv.FormatBool(a.hasOtherInputs),
		"{comparison}", c.query(a.bucket.name, a.stored, a.direct)).Replace(bucketsQuery)
}

// judgeBuckets finds the expired buckets of an aggregate, and refuses those that it cannot judge.
func (m *migration) judgeBuckets(ctx context.Context, a *aggregate) error {
	unknown := unknownVerdict
	if m.FreezeBuckets {
		unknown = expiredVerdict
	}
	source := m.workers[0].source
	c, err := newComparison(ctx, source, a.name, a.direct)
	if err != nil {
		return err
	}
	rows, err := source.query(ctx, a.bucketsQuery(c, unknown))
	if err != nil {
		return err
	}
	frozen := 0
	for _, row := range rows {
		buckets := fmt.Sprintf("%s stored buckets of %s from %s to %s", row[1], a.name, row[2], row[3])
		switch row[0] {
		case expiredVerdict:
			n, err := strconv.Atoi(row[1])
			if err != nil {
				return err
			}
			a.expired, frozen = append(a.expired, bucketRange{row[2], row[3], row[4], row[5]}), frozen+n
		case pendingVerdict:
			m.plan.notes = append(m.plan.notes, buckets+" await their refresh or have not ended; Fasti computes them from the raw rows")
		case roundedVerdict:
			m.plan.notes = append(m.plan.notes, buckets+" differ from their raw rows by the rounding of sum(real); Fasti computes them again")
		case absentVerdict:
			m.plan.notes = append(m.plan.notes, fmt.Sprintf("%s buckets of %s from %s to %s have raw rows, but the source does not store them; Fasti shows them",
				row[1], a.name, row[2], row[3]))
		default:
			m.plan.refuse(buckets, "they differ from their raw rows. If rows were added or corrected, refresh the buckets on the source. "+
				"If rows were removed or a joined table has changed, --freeze-buckets keeps the stored values. Otherwise Fasti computes them from the raw rows")
		}
	}
	if frozen > 0 {
		m.plan.notes = append(m.plan.notes, fmt.Sprintf("%d buckets of %s from %s to %s keep their stored values, and are frozen",
			frozen, a.name, a.expired[0].first, a.expired[len(a.expired)-1].last))
	}
	return nil
}
