// Sends parameters of every type with pgx for sql_drivers.py, and prints the rows that they match.
// SPDX-License-Identifier: Apache-2.0
package main

import (
	"context"
	"fmt"
	"log"
	"math/big"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

func main() {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	at := time.Date(2026, 7, 1, 10, 0, 0, 12000, time.UTC)
	day := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	exact := pgtype.Numeric{Int: big.NewInt(15), Exp: -1, Valid: true}
	id := pgtype.UUID{Bytes: [16]byte{0, 0, 0xab, 0xc0, 15: 1}, Valid: true}
	text := "ä'\\\" ]; {x},\n"
	cases := []struct {
		condition string
		value     any
	}{
		{"b = $1", false}, {"i = $1", int16(7)}, {"i = $1", int64(1) << 40}, {"i > $1", -1},
		{"r = $1", 0.1}, {"r = $1", float32(0.5)}, {"d = $1", exact}, {"d = $1", 1.5},
		{"t = $1", text}, {"t = $1", nil}, {"y = $1", []byte{0, 255}}, {"day = $1", day},
		{"at = $1", at.In(time.FixedZone("", 19800))},
		{"at = $1::timestamp without time zone", pgtype.Timestamp{Time: at, Valid: true}},
		{"at > '2026-07-01 10:00:00Z'::timestamptz + $1", 25 * time.Hour},
		{"clock = $1::time", pgtype.Time{Microseconds: 45000e6, Valid: true}},
		{"u = $1", id}, {"u = $1::uuid", id}, {"j ->> 'k' = $1::json ->> 'k'", `{"k": "b"}`},
		{"b = ANY($1)", []bool{false}}, {"i = ANY($1)", []int64{7, 1 << 40}},
		{"i = ANY($1)", []int32{}}, {"i <> ALL($1)", []int64(nil)},
		{"r = ANY($1)", []float64{0.1, -1e300}}, {"d = ANY($1)", []pgtype.Numeric{exact}},
		{"t = ANY($1)", []string{"NULL", text}}, {"t <> ALL($1)", []*string{nil}},
		{"y = ANY($1)", [][]byte{{0, 255}, {}}}, {"day = ANY($1)", []time.Time{day}},
		{"at = ANY($1)", []time.Time{at}}, {"u = ANY($1::uuid[])", []pgtype.UUID{id}},
	}
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement,
		pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		for number, each := range cases {
			rows, _ := conn.Query(ctx, "SELECT id FROM things WHERE "+each.condition+" ORDER BY id",
				mode, each.value)
			ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
			if err != nil {
				fmt.Printf("%v %d %s\terror %q\n", mode, number, each.condition, err)
			} else {
				fmt.Printf("%v %d %s\t%v\n", mode, number, each.condition, ids)
			}
		}
	}
}
