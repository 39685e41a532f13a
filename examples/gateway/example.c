// Acquires the lock `files`, appends two records, reads the first as an event, and resumes after it.
// Run: cc example.c -o example -lcurl && BRAMBLE=http://127.0.0.1:7780 ./example
#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char id[200];

static void request(const char *path, const char *header, const char *body, curl_write_callback take) {
  char url[300];
  snprintf(url, sizeof url, "%s/v1%s", getenv("BRAMBLE"), path);
  CURL *curl = curl_easy_init();
  struct curl_slist *headers = curl_slist_append(NULL, header);
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  if (body) curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
  if (take) curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take);
  curl_easy_perform(curl);
  curl_slist_free_all(headers);
  curl_easy_cleanup(curl);
}

static size_t work(char *data, size_t one, size_t size, void *user) { // called with the lock's lines
  char lines[1000], header[100];
  snprintf(lines, sizeof lines, "%.*s", (int)size, data);
  const char *token = strstr(lines, "\"token\":");
  if (token == NULL) return size;
  snprintf(header, sizeof header, "Bramble-Token: files:%ld", atol(token + 8));
  request("/logs/file_7", header, "one from c", NULL);
  request("/logs/file_7", header, "two from c", NULL);
  return 0; // closes the connection, which releases the lock
}

static size_t see(char *data, size_t one, size_t size, void *user) { // called with events
  char events[1000];
  snprintf(events, sizeof events, "%.*s", (int)size, data);
  const char *found = strstr(events, "id: ");
  if (found) sscanf(found, "id: %199s", id);
  fputs(events, stdout);
  return size;
}

int main(void) {
  char header[250];
  request("/locks/files", "Accept: */*", "", work);
  request("/logs/file_7?last=2&limit=1&as=events", "Accept: */*", NULL, see);
  snprintf(header, sizeof header, "Last-Event-ID: %s", id);
  request("/logs/file_7?limit=1&as=events", header, NULL, see);
}
