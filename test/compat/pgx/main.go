// Queries Leat with pgx for sql_postgres.py, and prints one line for each result.
// SPDX-License-Identifier: Apache-2.0
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func code(err error) string {
	var failure *pgconn.PgError
	if !errors.As(err, &failure) {
		log.Fatal(err)
	}
	return failure.Code
}

func follow(ctx context.Context, conn *pgx.Conn) {
	_, err := conn.Exec(ctx, "CREATE MATERIALIZED VIEW counts AS "+
		"SELECT page, sum(n) AS n FROM clicks GROUP BY page")
	check(err)
	rows, err := conn.Query(ctx, "SUBSCRIBE counts WHERE page = $1", "a")
	check(err)
	for i := 0; i < 2 && rows.Next(); i++ {
		row, err := pgx.RowToMap(rows)
		check(err)
		n, err := row["n"].(pgtype.Numeric).Int64Value()
		check(err)
		fmt.Println(row["_op"], row["page"], n.Int64)
	}
	check(conn.PgConn().CancelRequest(ctx))
	rows.Close()
	fmt.Println("cancel", code(rows.Err()))
}

func main() {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, os.Args[1])
	check(err)
	check(conn.Ping(ctx))
	since := time.Date(2026, 1, 1, 0, 0, 30, 0, time.UTC)
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement,
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec, pgx.QueryExecModeExec,
		pgx.QueryExecModeSimpleProtocol} {
		var id int64
		var total float64
		var paid bool
		var at time.Time
		check(conn.QueryRow(ctx, "SELECT id, total, paid, at FROM sales "+
			"WHERE at > $1 AND total > $2 AND shop = $3 AND id < $4",
			mode, since, 1.995, "a", 10).Scan(&id, &total, &paid, &at))
		fmt.Println("row", id, total, paid, at.UTC().Format(time.RFC3339Nano))
	}

	var count, sum int64
	batch := &pgx.Batch{}
	batch.Queue("SELECT count(*), sum(n) FROM plain WHERE n >= $1", 2)
	batch.Queue("SELECT * FROM plain WHERE n = abs($1)", -9223372036854775807)
	results := conn.SendBatch(ctx, batch)
	check(results.QueryRow().Scan(&count, &sum))
	check(results.Close())
	fmt.Println("batch", count, sum)

	var table string
	check(conn.QueryRow(ctx, "SELECT table_name FROM information_schema.tables "+
		"WHERE table_name LIKE $1", "sal%").Scan(&table))
	fmt.Println("table", table)

	_, err = conn.Exec(ctx, "SELECT * FROM absent")
	fmt.Println("error", code(err))

	rows, err := conn.Query(ctx, "WITH RECURSIVE n(a) AS (SELECT 0 UNION ALL SELECT a + 1 FROM n) "+
		"SELECT a FROM n")
	check(err)
	rows.Next()
	check(conn.PgConn().CancelRequest(ctx))
	rows.Close()
	fmt.Println("cancel", code(rows.Err()))
	follow(ctx, conn)
	check(conn.Ping(ctx))
	check(conn.Close(ctx))
}
