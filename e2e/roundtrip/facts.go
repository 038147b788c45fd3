package roundtrip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// fact is one row of a catalog query or a relation, with the methods of copying that must keep it.
type fact struct {
	text   string
	keptBy method
}

// facts counts how often each fact occurs, because a table may have equal rows.
type facts map[fact]int

// compare describes the facts that a copy by method m has lost or gained, in the order of their text.
func compare(original, copied facts, m method) (differences []string) {
	balance := maps.Clone(original)
	for f, n := range copied {
		balance[f] -= n
	}
	for f, n := range balance {
		switch {
		case f.keptBy&m == 0:
		case n > 0:
			differences = append(differences, fmt.Sprintf("%.2000s (lost %d)", f.text, n))
		case n < 0:
			differences = append(differences, fmt.Sprintf("%.2000s (gained %d)", f.text, -n))
		}
	}
	slices.Sort(differences)
	return differences
}

// readFacts returns the facts of the roles and of all databases that accept connections.
func readFacts(ctx context.Context, dsn string, options Options) (facts, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	// These override the settings of roles and databases, which would change how values are printed.
	maps.Copy(config.RuntimeParams, map[string]string{
		"search_path": "public", "timezone": "UTC", "datestyle": "ISO", "extra_float_digits": "3", "statement_timeout": "0",
	})
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	all := facts{}
	for _, q := range clusterQueries {
		if err := all.add(ctx, conn, "cluster", q); err != nil {
			return nil, err
		}
	}
	databases := run(ctx, conn, "SELECT datname FROM pg_database WHERE datallowconn")
	for _, row := range databases.Rows {
		next := config.Copy()
		next.Database = string(row[0])
		if err := all.addDatabase(ctx, next, options); err != nil {
			return nil, err
		}
	}
	return all, databases.Err
}

func (f facts) addDatabase(ctx context.Context, config *pgconn.Config, options Options) error {
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	for _, q := range databaseQueries {
		if err := f.add(ctx, conn, config.Database, q); err != nil {
			return err
		}
	}
	relations := run(ctx, conn, listRelations)
	for _, row := range relations.Rows {
		name := string(row[0])
		q := query{"row of " + name, both, "SELECT * FROM " + name}
		switch string(row[1]) {
		case "m":
			q.keptBy = backup
		case "S":
			q.keptBy, q.sql = dump, "SELECT last_value, is_called FROM "+name
		case "v":
			if options.ReadView == nil || !options.ReadView(name) {
				continue
			}
		}
		// A read may fail for a good reason, such as a division by zero. It must then fail in the copy too.
		err := f.add(ctx, conn, config.Database, q)
		var refusal *pgconn.PgError
		if errors.As(err, &refusal) && !strings.HasPrefix(refusal.Code, "XX") {
			f[fact{fmt.Sprintf("%s: %s: error %s", config.Database, q.subject, refusal.Code), q.keptBy}]++
		} else if err != nil {
			return err
		}
	}
	return relations.Err
}

// add records each row of a query as a fact.
func (f facts) add(ctx context.Context, conn *pgconn.PgConn, scope string, q query) error {
	result := run(ctx, conn, q.sql)
	if result.Err != nil {
		return fmt.Errorf("%s: %s: %w", scope, q.subject, result.Err)
	}
	for _, row := range result.Rows {
		text := fmt.Appendf(nil, "%s: %s:", scope, q.subject)
		for i, value := range row {
			if value != nil {
				text = fmt.Appendf(text, " %s=%q", result.FieldDescriptions[i].Name, value)
			}
		}
		f[fact{string(text), q.keptBy}]++
	}
	return nil
}

func run(ctx context.Context, conn *pgconn.PgConn, sql string) *pgconn.Result {
	return conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
}
