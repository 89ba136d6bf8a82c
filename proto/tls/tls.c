/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/tls.h"

#include "proto/base/check.h"
#include "proto/tls/begins.h"
#include "proto/tls/inner.h"
#include "proto/tls/revocation.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

enum {
    AROUND_RECORD = 64,          /* bytes that encryption adds to a record, at most */
    OUTPUT_MAX = 2 * TLS_OUTPUT, /* with what the protocol itself has to say */
    HOST_MAX = 255,
};

struct tls_ticket {
    SSL_SESSION *session;
    X509_STORE *trust; /* of the context under which the server proved who it is, */
    char host[];       /* as this */
};

/* ---- the output ---- */

static size_t waiting(const struct tls *t)
{
    return t->out_end - t->out_begin;
}

/* Room for `len` more bytes; false without memory. */
static bool reserve(struct tls *t, size_t len)
{
    const size_t have = waiting(t);
    uint8_t *grown;

    if (t->out_size - t->out_end >= len)
        return true;
    grown = malloc(have + len);
    if (grown == NULL)
        return false;
    if (have > 0)
        memcpy(grown, t->out + t->out_begin, have);
    free(t->out);
    t->out = grown;
    t->out_begin = 0;
    t->out_end = have;
    t->out_size = have + len;
    return true;
}

struct bytes tls_output(const struct tls *t)
{
    if (waiting(t) == 0)
        return (struct bytes){0};
    return (struct bytes){t->out + t->out_begin, waiting(t)};
}

void tls_sent(struct tls *t, size_t len)
{
    CHECK(len <= waiting(t));
    t->out_begin += len;
    if (waiting(t) > 0)
        return;
    free(t->out);
    t->out = NULL;
    t->out_begin = t->out_end = t->out_size = 0;
}

/* ---- the pump: what OpenSSL takes for a socket ---- */

static int pump_read(BIO *b, char *to, size_t size, size_t *len)
{
    const struct tls *t = BIO_get_data(b);
    struct bytes *in = t->in;

    BIO_clear_retry_flags(b);
    *len = in == NULL || in->len < size ? (in == NULL ? 0 : in->len) : size;
    if (*len == 0) {
        BIO_set_retry_read(b);
        return -1;
    }
    memcpy(to, in->data, *len);
    in->data += *len;
    in->len -= *len;
    return 1;
}

/* Takes all, or ends the connection: a peer that makes us answer again and again without
 * reading the answers must not fill our memory. */
static int pump_write(BIO *b, const char *data, size_t len, size_t *written)
{
    struct tls *t = BIO_get_data(b);

    BIO_clear_retry_flags(b);
    *written = 0;
    if (len > OUTPUT_MAX - waiting(t))
        return -1;
    if (!reserve(t, len)) {
        t->is_dry = true;
        return -1;
    }
    memcpy(t->out + t->out_end, data, len);
    t->out_end += len;
    *written = len;
    return 1;
}

static long pump_control(BIO *b, int command, long number, void *p)
{
    return command == BIO_CTRL_FLUSH || command == BIO_CTRL_DUP;
}

BIO_METHOD *tls_pump_new(void)
{
    BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "leat");

    if (m != NULL && BIO_meth_set_read_ex(m, pump_read) &&
        BIO_meth_set_write_ex(m, pump_write) && BIO_meth_set_ctrl(m, pump_control))
        return m;
    BIO_meth_free(m);
    return NULL;
}

int64_t tls_now_s(const SSL *ssl)
{
    const struct tls *t = SSL_get_app_data(ssl);

    return t->now_s;
}

/* ---- the end ---- */

static enum status fail(struct tls *t, enum status status, const char *why)
{
    t->over = status;
    t->why = strdup(why); /* NULL: tls_why has less to say */
    ERR_clear_error();
    return status;
}

/* A call of OpenSSL did not succeed: is it waiting, or over? */
static enum status outcome(struct tls *t)
{
    char why[TLS_WHY];

    switch (SSL_get_error(t->ssl, 0)) {
    case SSL_ERROR_WANT_READ: return STATUS_OK;
    case SSL_ERROR_ZERO_RETURN: return STATUS_CLOSED;
    default: break;
    }
    if (t->is_dry || ERR_GET_REASON(ERR_peek_error()) == ERR_R_MALLOC_FAILURE)
        return fail(t, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    tls_explain(t->ssl, t->context->side, t->host, why);
    return fail(t, STATUS_PROTOCOL, why);
}

/* ---- life ---- */

static bool is_address(const char *host)
{
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);

    ASN1_OCTET_STRING_free(address);
    return address != NULL;
}

bool tls_expect_host(SSL *ssl, const char *host, bool any_host)
{
    X509_VERIFY_PARAM *p = SSL_get0_param(ssl);
    const bool address = is_address(host);

    if (!address && !SSL_set_tlsext_host_name(ssl, host))
        return false;
    if (any_host)
        return true;
    X509_VERIFY_PARAM_set_hostflags(p, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return address ? X509_VERIFY_PARAM_set1_ip_asc(p, host)
                   : X509_VERIFY_PARAM_set1_host(p, host, 0);
}

static bool connect_pump(struct tls *t)
{
    BIO *b = BIO_new(t->context->pump);

    if (b == NULL)
        return false;
    BIO_set_data(b, t);
    BIO_set_init(b, 1);
    SSL_set_bio(t->ssl, b, b);
    return true;
}

/* A ticket of another server, or from when others were trusted, is not used. */
static void use_ticket(struct tls *t, const struct tls_ticket *k)
{
    if (k != NULL && strcmp(k->host, t->host) == 0 &&
        k->trust == SSL_CTX_get_cert_store(t->context->ssl))
        SSL_set_session(t->ssl, k->session);
}

static enum status begin(struct tls *t, const struct tls_ticket *ticket)
{
    t->ssl = SSL_new(t->context->ssl);
    if (t->ssl == NULL || !SSL_set_app_data(t->ssl, t) || !connect_pump(t))
        return STATUS_NO_MEMORY;
    X509_VERIFY_PARAM_set_time(SSL_get0_param(t->ssl), (time_t)t->now_s);
    if (t->context->side == TLS_SERVER) {
        SSL_set_accept_state(t->ssl);
        return STATUS_OK;
    }
    SSL_set_connect_state(t->ssl);
    if (!tls_expect_host(t->ssl, t->host, t->context->any_host))
        return STATUS_INVALID_ARGUMENT;
    use_ticket(t, ticket);
    return SSL_do_handshake(t->ssl) == 1 ? STATUS_OK : outcome(t);
}

enum status tls_new(struct tls **out, struct tls_context *context, const char *host,
                    const struct tls_ticket *ticket, int64_t wall_ms)
{
    const size_t len = host != NULL ? strlen(host) : 0;
    struct tls *t;
    enum status st;

    CHECK((context->side == TLS_CLIENT) == (host != NULL));
    if (host != NULL && (len == 0 || len > HOST_MAX))
        return STATUS_INVALID_ARGUMENT;
    t = calloc(1, sizeof *t + len + 1);
    if (t == NULL)
        return STATUS_NO_MEMORY;
    if (len > 0)
        memcpy(t->host, host, len);
    t->context = tls_context_ref(context);
    t->now_s = wall_ms / 1000;
    ERR_clear_error();
    st = begin(t, ticket);
    ERR_clear_error();
    if (st) {
        tls_free(t);
        return st;
    }
    *out = t;
    return STATUS_OK;
}

void tls_free(struct tls *t)
{
    if (t == NULL)
        return;
    /* Else OpenSSL would take its tickets for bad ones. */
    if (t->ssl != NULL && !t->over)
        SSL_set_shutdown(t->ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    SSL_free(t->ssl);
    tls_context_unref(t->context);
    free(t->out);
    free(t->why);
    free(t);
}

bool tls_ask_client(struct tls *t, enum tls_client_auth auth)
{
    const unsigned char asked[] = {'l', 'e', 'a', 't', (unsigned char)('0' + auth)};

    CHECK(t->context->side == TLS_SERVER && t->first_len == 0);
    SSL_set_verify(t->ssl, tls_verify_mode(TLS_SERVER, auth), NULL);
    return SSL_set_session_id_context(t->ssl, asked, sizeof asked) == 1;
}

/* ---- bytes in ---- */

/* What is wrong with the first bytes of a peer, as far as they have come; or NULL.
 * OpenSSL would make room for any length that a hello claims to have. */
static const char *judge_client(const uint8_t *first, size_t len)
{
    switch (tls_begins((struct bytes){first, len})) {
    case BEGINS_TOO_SHORT: return NULL;
    case BEGINS_TLS: break;
    case BEGINS_HTTP: return "this is not TLS: the client speaks HTTP";
    case BEGINS_PLAIN: return "this is not TLS: the client uses plaintext";
    }
    if (len < HELLO_HEAD)
        return NULL;
    if (load_u16(first + 3) < HELLO_HEAD - 5 || first[5] != 1 ||
        (load_u32(first + 5) & 0xffffff) > TLS_HELLO_MAX)
        return "this is not TLS: it does not begin with a ClientHello";
    return NULL;
}

static const char *judge_server(const uint8_t *first, size_t len)
{
    const bool is_tls =
        (first[0] == 0x15 || first[0] == 0x16) && (len < 2 || first[1] == 3);

    return is_tls ? NULL : "this is not TLS: the server uses plaintext on this port";
}

static enum status greet(struct tls *t, struct bytes in)
{
    const size_t room = sizeof t->first - t->first_len;
    const size_t n = in.len < room ? in.len : room;
    const char *wrong;

    if (n == 0)
        return STATUS_OK;
    memcpy(t->first + t->first_len, in.data, n);
    t->first_len = (uint8_t)(t->first_len + n);
    wrong = t->context->side == TLS_SERVER ? judge_client(t->first, t->first_len)
                                           : judge_server(t->first, t->first_len);
    return wrong != NULL ? fail(t, STATUS_PROTOCOL, wrong) : STATUS_OK;
}

static enum status decrypt(struct tls *t, uint8_t *out, size_t room, size_t *len)
{
    size_t n;

    while (*len < room) {
        if (SSL_read_ex(t->ssl, out + *len, room - *len, &n) != 1)
            return outcome(t);
        *len += n;
    }
    return STATUS_OK;
}

enum status tls_read(struct tls *t, struct bytes *in, void *out, size_t room, size_t *len)
{
    enum status st = t->over ? t->over : greet(t, *in);

    CHECK(room > 0);
    *len = 0;
    if (st)
        return st;
    t->in = in;
    ERR_clear_error();
    st = decrypt(t, out, room, len);
    t->in = NULL;
    /* From then on for good: OpenSSL sees a handshake in every change of keys. */
    t->is_ready = t->is_ready || SSL_is_init_finished(t->ssl);
    return st;
}

enum status tls_shake(struct tls *t, struct bytes *in)
{
    enum status st = t->over ? t->over : greet(t, *in);

    if (st || t->is_ready)
        return st;
    t->in = in;
    ERR_clear_error();
    if (SSL_do_handshake(t->ssl) != 1)
        st = outcome(t);
    t->in = NULL;
    t->is_ready = SSL_is_init_finished(t->ssl);
    return st;
}

enum status tls_end(struct tls *t)
{
    if (t->over)
        return t->over;
    if (tls_is_ready(t))
        return STATUS_CLOSED;
    return fail(
        t, STATUS_PROTOCOL,
        t->context->side == TLS_SERVER
            ? "the client closed the connection during the TLS handshake"
            : "the server closed the connection during the TLS handshake: it may not "
              "speak TLS on this port");
}

/* ---- bytes out ---- */

/* How much is worth taking now: no splinters of a record because a little was sent. */
static size_t fitting(const struct tls *t, size_t len)
{
    const size_t room = waiting(t) < TLS_OUTPUT ? TLS_OUTPUT - waiting(t) : 0;

    if (len <= room)
        return len;
    return room - room % TLS_RECORD;
}

enum status tls_write(struct tls *t, const void *data, size_t len, size_t *taken)
{
    const size_t n = fitting(t, len);

    *taken = 0;
    if (t->over || t->is_closed)
        return t->over ? t->over : STATUS_CLOSED;
    if (n == 0 || !tls_is_ready(t))
        return STATUS_OK;
    ERR_clear_error();
    if (!reserve(t, n + (n / TLS_RECORD + 1) * AROUND_RECORD))
        return fail(t, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    return SSL_write_ex(t->ssl, data, n, taken) == 1 ? STATUS_OK : outcome(t);
}

void tls_close(struct tls *t)
{
    if (t->over || t->is_closed)
        return;
    t->is_closed = true;
    if (tls_is_ready(t))
        SSL_shutdown(t->ssl);
    ERR_clear_error();
}

/* ---- questions ---- */

bool tls_is_ready(const struct tls *t)
{
    return t->is_ready;
}

const char *tls_why(const struct tls *t)
{
    if (t->over && t->why == NULL)
        return status_text(t->over);
    return t->over ? t->why : "";
}

const char *tls_version(const struct tls *t)
{
    return SSL_get_version(t->ssl);
}

bool tls_is_resumed(const struct tls *t)
{
    return SSL_session_reused(t->ssl);
}

bool tls_subject(const struct tls *t, enum subject_spelling spelling, struct writer *out)
{
    const X509 *peer = SSL_get0_peer_certificate(t->ssl);

    if (peer != NULL)
        subject_write(X509_get_subject_name(peer), spelling, out);
    return peer != NULL;
}

bool tls_peer_is_revoked(const struct tls *t, const struct tls_context *newer)
{
    X509 *peer = SSL_get0_peer_certificate(t->ssl);

    return peer != NULL &&
           (revocation_has(newer->crls, peer) ||
            revocation_has_any(newer->crls, SSL_get0_verified_chain(t->ssl)));
}

struct tls_ticket *tls_ticket(const struct tls *t)
{
    SSL_SESSION *session = SSL_get1_session(t->ssl);
    const size_t size = strlen(t->host) + 1;
    struct tls_ticket *k;

    if (session == NULL || !SSL_SESSION_is_resumable(session) ||
        (k = malloc(sizeof *k + size)) == NULL) {
        SSL_SESSION_free(session);
        return NULL;
    }
    k->session = session;
    k->trust = SSL_CTX_get_cert_store(t->context->ssl);
    X509_STORE_up_ref(k->trust);
    memcpy(k->host, t->host, size);
    return k;
}

void tls_ticket_free(struct tls_ticket *k)
{
    if (k == NULL)
        return;
    SSL_SESSION_free(k->session);
    X509_STORE_free(k->trust);
    free(k);
}
