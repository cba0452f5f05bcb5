package main

// The pool of database/sql dials whichever node answers first, in the order given.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"sort"
	"strings"

	"github.com/go-sql-driver/mysql"
)

func main() {
	ports := strings.Split(os.Args[1], ",")
	mysql.RegisterDialContext("nodes", func(context context.Context, _ string) (connection net.Conn, err error) {
		for _, port := range ports {
			if connection, err = (&net.Dialer{}).DialContext(context, "tcp", "127.0.0.1:"+port); err == nil {
				return
			}
		}
		return
	})
	pool, err := sql.Open("mysql", os.Args[2]+":"+os.Args[3]+"@nodes(any)/"+os.Args[4])
	if err != nil {
		panic(err)
	}
	seen := map[string]bool{}
	for value := 1; value <= 300; {
		err := insert(pool, value)
		var told *mysql.MySQLError
		if errors.As(err, &told) {
			seen[fmt.Sprint(told.Number)] = true
		} else if err != nil {
			seen[err.Error()] = true
		}
		// A duplicate was committed, though nobody could say so.
		if err == nil || told != nil && told.Number == 1062 {
			fmt.Println(value)
			value++
		}
	}
	words := []string{}
	for word := range seen {
		words = append(words, word)
	}
	sort.Strings(words)
	fmt.Println("errors", words)
}

func insert(pool *sql.DB, value int) error {
	transaction, err := pool.Begin()
	if err != nil {
		return err
	}
	defer transaction.Rollback()
	if _, err = transaction.Exec("INSERT INTO f VALUES (?)", value); err != nil {
		return err
	}
	return transaction.Commit()
}
