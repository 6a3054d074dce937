// Command pgxpool: a pool of a Go application. ../../change/drivers.rs says what it reads and tells.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const workers = 20

var started = time.Now()

func main() {
	input := bufio.NewReader(os.Stdin)
	line, err := input.ReadString('\n')
	if err != nil {
		log.Fatal(err)
	}
	if os.Args[1] == "once" {
		once(strings.TrimSpace(line), os.Args[2])
		return
	}
	address, query, _ := strings.Cut(strings.TrimSpace(line), "?")
	url := strings.TrimSuffix(fmt.Sprintf("%s?pool_max_conns=%d&%s", address, workers, query), "&")
	if os.Args[1] == "advised" {
		url += "&connect_timeout=5&pool_max_conn_lifetime=30m"
	}
	pool, err := pgxpool.New(context.Background(), url)
	if err != nil {
		log.Fatal(err)
	}
	for worker := 1; worker <= workers; worker++ {
		go work(pool, worker)
	}
	_, _ = io.Copy(io.Discard, input)
}

// once connects with an unchanged connection string, and prints the result of a query.
func once(url string, query string) {
	pool, err := pgxpool.New(context.Background(), url)
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	var result string
	if err := pool.QueryRow(context.Background(), query).Scan(&result); err != nil {
		log.Fatal(err)
	}
	fmt.Println(result)
}

// work writes a row every half second, and tries again at once when that failed.
func work(pool *pgxpool.Pool, worker int) {
	for {
		_, err := pool.Exec(context.Background(), "INSERT INTO pooled (worker) VALUES ($1)", worker)
		if err != nil {
			tell(worker, "failed "+strings.Join(strings.Fields(err.Error()), " "))
			time.Sleep(50 * time.Millisecond)
			continue
		}
		tell(worker, "ok")
		time.Sleep(500 * time.Millisecond)
	}
}

// tell prints one line at once.
func tell(worker int, outcome string) {
	fmt.Printf("%d %d %s\n", time.Since(started).Milliseconds(), worker, outcome)
}
