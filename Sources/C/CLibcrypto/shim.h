#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

// Macros and functions with variable arguments, which Swift does not see.

static inline EVP_PKEY *triolet_p256_key(void) { return EVP_EC_gen("P-256"); }

static inline int triolet_add_common_name(X509_NAME *name, const char *text) {
    const unsigned char *bytes = (const unsigned char *)text;
    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, bytes, -1, -1, 0);
}

static inline long triolet_memory_data(BIO *bio, char **data) {
    return BIO_get_mem_data(bio, data);
}
