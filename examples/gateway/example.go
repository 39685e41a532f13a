// Acquires the lock `files`, appends two records, reads the first as an event, and resumes after it.
// Run: BRAMBLE=http://127.0.0.1:7780 go run example.go
package main

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
)

func send(method, path, body, header, value string) *bufio.Scanner {
	request, _ := http.NewRequest(method, os.Getenv("BRAMBLE")+"/v1"+path, strings.NewReader(body))
	request.Header.Set(header, value)
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode >= 300 {
		panic(fmt.Sprint(err, response))
	}
	return bufio.NewScanner(response.Body)
}

func find(lines *bufio.Scanner, pattern string) string { // the first match, as the lines come
	for lines.Scan() {
		if found := regexp.MustCompile(pattern).FindStringSubmatch(lines.Text()); found != nil {
			return found[1]
		}
	}
	panic("the response has ended")
}

func main() {
	token := find(send("POST", "/locks/files", "", "Accept", "*/*"), `"token":(\d+)`)
	for _, text := range []string{"one from go", "two from go"} {
		fmt.Println(find(send("POST", "/logs/file_7", text, "Bramble-Token", "files:"+token), `"offset":(\d+)`))
	}
	id := find(send("GET", "/logs/file_7?last=2&as=events", "", "Accept", "*/*"), `^id: (.*)`)
	fmt.Println(find(send("GET", "/logs/file_7?as=events", "", "Last-Event-ID", id), `^data: (.*)`))
} // the end of the program closes the connection that holds the lock
