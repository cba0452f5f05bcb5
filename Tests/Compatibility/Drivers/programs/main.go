// The scenario of all driver programs, with go-sql-driver.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"os"

	"github.com/go-sql-driver/mysql"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	a := os.Args
	for _, options := range []string{"", "&interpolateParams=true"} {
		table := fmt.Sprintf("go_%d", len(options))
		db, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(127.0.0.1:%s)/%s?parseTime=true&clientFoundRows=true%s", a[2], a[3], a[1], a[4], options))
		must(err)
		_, err = db.Exec("CREATE TABLE " + table + " (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), f DOUBLE, d DATETIME(6))")
		must(err)
		for _, row := range [][]any{{"é☃", []byte{0, 255, 39}, "12.50", 0.1, "2026-01-02 03:04:05.678901"}, {nil, nil, nil, nil, nil}} {
			result, err := db.Exec("INSERT INTO "+table+" (t, b, n, f, d) VALUES (?, ?, ?, ?, ?)", row...)
			must(err)
			id, _ := result.LastInsertId()
			count, _ := result.RowsAffected()
			fmt.Println("inserted", id, count)
		}
		rows, err := db.Query("SELECT id, t, b, n, f, d FROM "+table+" WHERE id >= ? ORDER BY id", 1)
		must(err)
		for rows.Next() {
			var id int
			var t, n sql.NullString
			var b []byte
			var f sql.NullFloat64
			var d sql.NullTime
			must(rows.Scan(&id, &t, &b, &n, &f, &d))
			fmt.Println(id, t, b, n, f, d)
		}
		must(rows.Err())
		result, err := db.Exec("UPDATE " + table + " SET t = t WHERE id = 1")
		must(err)
		found, _ := result.RowsAffected()
		fmt.Println("found", found)
		for _, word := range []string{"gone", "kept"} {
			tx, err := db.Begin()
			must(err)
			_, err = tx.Exec("INSERT INTO "+table+" (t) VALUES (?)", word)
			must(err)
			if word == "gone" {
				must(tx.Rollback())
			} else {
				must(tx.Commit())
			}
		}
		var count int
		must(db.QueryRow("SELECT COUNT(*) FROM " + table).Scan(&count))
		fmt.Println("rows", count)
		_, err = db.Exec("INSERT INTO " + table + " (t) VALUES ('kept')")
		var told *mysql.MySQLError
		if errors.As(err, &told) {
			fmt.Println("error", told.Number)
		}
		must(db.Close())
	}
}
