package main

import (
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func send(method, target, contentType string, body io.Reader) {
	request := must(http.NewRequest(method, os.Args[1]+target, body))
	request.Header.Set("Content-Type", contentType)
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	fmt.Printf("%s\n%d\n", must(io.ReadAll(response.Body)), response.StatusCode)
}

func main() {
	reader, writer := io.Pipe()
	form := multipart.NewWriter(writer)
	go func() {
		for _, file := range must(os.ReadDir("source")) {
			part := must(form.CreateFormFile("file", file.Name()))
			must(part.Write(must(os.ReadFile("source/" + file.Name()))))
		}
		writer.CloseWithError(form.Close())
	}()
	send("POST", "/", form.FormDataContentType(), reader)
	send("PUT", "/large.bin", "application/octet-stream", must(os.Open("large.bin")))
	send("PUT", "/?format=tar", "application/x-tar", must(os.Open("broken.tar")))
}
