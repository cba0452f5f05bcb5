#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// The session ID context. OpenSSL refuses to resume a session from another context.
static const unsigned char ddb_place_name[] = "ddbnode";
static inline int ddb_place(SSL_SESSION *session) { return SSL_SESSION_set1_id_context(session, ddb_place_name, 7); }

// Wrappers for macros, which Swift cannot import.
static inline void ddb_set_up(SSL_CTX *context, int oldest_version) {
    SSL_CTX_set_min_proto_version(context, oldest_version);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    // Read all available input instead of reading each record header separately.
    SSL_CTX_set_read_ahead(context, 1);
    // Sessions resume from tickets that clients hold, so the server needs no cache.
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_session_id_context(context, ddb_place_name, 7);
    // Release the buffers of idle connections.
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
}
static inline int ddb_set_groups(SSL_CTX *context, const char *names) { return SSL_CTX_set1_groups_list(context, names); }
static inline int ddb_add_to_chain(SSL_CTX *context, X509 *certificate) { return SSL_CTX_add1_chain_cert(context, certificate); }
// Whether the error marks the end of the PEM input and not malformed data.
static inline int ddb_is_end_of_pem(unsigned long error) {
    return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}
static inline X509_EXTENSION *ddb_make_extension(X509 *issuer, X509 *subject, int number, const char *value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, subject, NULL, NULL, 0);
    X509V3_set_ctx_nodb(&context);
    return X509V3_EXT_conf_nid(NULL, &context, number, value);
}
static inline EVP_PKEY *ddb_make_key(void) { return EVP_EC_gen("P-256"); }
static inline void ddb_set_lacks_input(BIO *bio, int lacks) {
    BIO_clear_retry_flags(bio);
    if (lacks) BIO_set_retry_read(bio);
}
