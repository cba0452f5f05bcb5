#include <curl/curl.h>
#include <dlfcn.h>

// libcurl brings about twenty more libraries, which only an S3 repository and a webhook need. It is therefore loaded on first use, instead of being linked.
#define DDB_CURL(function) ((__typeof__(&function))dlsym(dlopen(NULL, RTLD_NOW), #function))

// The other functions may be called only after this one has returned NULL. Any other result is the reason for a failure.
static inline const char *ddb_curl_load(void) {
    if (dlopen("libcurl.so.4", RTLD_NOW | RTLD_GLOBAL) == NULL) return dlerror();
    return DDB_CURL(curl_global_init)(CURL_GLOBAL_ALL) == CURLE_OK ? NULL : "its initialization has failed";
}

static inline CURL *ddb_curl_create(void) { return DDB_CURL(curl_easy_init)(); }
static inline void ddb_curl_destroy(CURL *curl) { DDB_CURL(curl_easy_cleanup)(curl); }
static inline void ddb_curl_reset(CURL *curl) { DDB_CURL(curl_easy_reset)(curl); }
static inline CURLcode ddb_curl_perform(CURL *curl) { return DDB_CURL(curl_easy_perform)(curl); }
static inline const char *ddb_curl_reason(CURLcode code) { return DDB_CURL(curl_easy_strerror)(code); }
static inline struct curl_slist *ddb_curl_append(struct curl_slist *list, const char *line) { return DDB_CURL(curl_slist_append)(list, line); }
static inline void ddb_curl_free_list(struct curl_slist *list) { DDB_CURL(curl_slist_free_all)(list); }

// curl_easy_setopt and curl_easy_getinfo are variadic, which Swift cannot call.
static inline void ddb_curl_number(CURL *curl, CURLoption option, long value) { DDB_CURL(curl_easy_setopt)(curl, option, value); }
static inline void ddb_curl_pointer(CURL *curl, CURLoption option, const void *value) { DDB_CURL(curl_easy_setopt)(curl, option, value); }
static inline void ddb_curl_writer(CURL *curl, curl_write_callback writer) { DDB_CURL(curl_easy_setopt)(curl, CURLOPT_WRITEFUNCTION, writer); }
static inline long ddb_curl_status(CURL *curl) {
    long status = 0;
    DDB_CURL(curl_easy_getinfo)(curl, CURLINFO_RESPONSE_CODE, &status);
    return status;
}
