/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/output.h"

#include "proto/base/json_string.h"
#include "tools/leat/output/exit_code.h"
#include "tools/leat/output/screen.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static bool json_is_unsafe(uint32_t c)
{
    return c == 0x7f || (screen_is(STDOUT_FILENO) && screen_obeys(c));
}

void json_write(FILE *to, const void *data, size_t len)
{
    struct json_string s = {.rest = {data, len}, .is_unsafe = json_is_unsafe};
    uint8_t piece[4096];

    fputc('"', to);
    while (s.rest.len > 0) {
        struct writer w = writer_fixed(piece, sizeof piece);

        json_string_write(&s, &w, sizeof piece - JSON_CHARACTER_BYTES_MAX);
        fwrite(piece, 1, w.len, to);
    }
    fputc('"', to);
}

void json_print_string(const void *data, size_t len)
{
    json_write(stdout, data, len);
}

void say(const struct output *o, const char *format, ...)
{
    va_list args;

    if (o->quiet)
        return;
    va_start(args, format);
    print_error_line("", format, args);
    va_end(args);
}

void done(const struct output *o, const char *result, const char *name,
          const char *format, ...)
{
    va_list args;

    if (o->format == OUTPUT_JSON) {
        fputs("{\"result\":", stdout);
        json_print_string(result, strlen(result));
        fputs(",\"name\":", stdout);
        json_print_string(name, strlen(name));
        puts("}");
    } else if (o->format == OUTPUT_TSV) {
        print("%s\t%s\n", result, name);
    } else if (!o->quiet) {
        va_start(args, format);
        screen_vprint(stdout, screen_is(STDOUT_FILENO), format, args);
        va_end(args);
        putchar('\n');
    }
}

/* What programs are told of an error. */
static void json_error(const struct output *o, const char *name, const char *message)
{
    if (o->format != OUTPUT_JSON)
        return;
    fputs("{\"error\":{\"code\":", stdout);
    json_print_string(name, strlen(name));
    fputs(",\"message\":", stdout);
    json_print_string(message, strlen(message));
    puts("}}");
}

int fail(const struct output *o, int code, const char *format, ...)
{
    static const char *const names[] = {"OK",        "REFUSED",   "USAGE", "UNREACHABLE",
                                        "FORBIDDEN", "NOT_FOUND", "UNMET"};
    char message[1024];
    va_list args;

    fflush(stdout);
    va_start(args, format);
    print_error_line("leat: ", format, args);
    va_end(args);
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    json_error(o, code >= 0 && code <= EXIT_UNMET ? names[code] : "INTERRUPTED", message);
    return code;
}

int exit_code_of(int code)
{
    switch (code) {
    case LEAT_OK: return EXIT_DONE;
    case LEAT_E_INVALID_ARGUMENT: return EXIT_USAGE;
    case LEAT_E_TIMED_OUT:
    case LEAT_E_UNREACHABLE:
    case LEAT_E_RESOLVE:
    case 7: /* REQUEST_TIMED_OUT */ return EXIT_UNREACHABLE;
    case LEAT_E_TOPIC_AUTHORIZATION_FAILED:
    case LEAT_E_GROUP_AUTHORIZATION_FAILED:
    case LEAT_E_CLUSTER_AUTHORIZATION_FAILED:
    case 53: /* TRANSACTIONS_NOT_ALLOWED */
    case LEAT_E_UNSUPPORTED_SASL_MECHANISM:
    case LEAT_E_ILLEGAL_SASL_STATE:
    case LEAT_E_SASL_AUTHENTICATION_FAILED:
    case LEAT_E_TLS_FAILED: return EXIT_FORBIDDEN;
    case LEAT_E_UNKNOWN_TOPIC_OR_PARTITION:
    case LEAT_E_RESOURCE_NOT_FOUND:
    case 105: /* TRANSACTIONAL_ID_NOT_FOUND */
    case LEAT_E_GROUP_NOT_FOUND: return EXIT_NOT_FOUND;
    default: return EXIT_REFUSED;
    }
}

int exit_code_of_partition(int code)
{
    switch (code) {
    case 5: /* LEADER_NOT_AVAILABLE */
    case 6: /* NOT_LEADER */
    case 41 /* NOT_CONTROLLER */: return EXIT_UNREACHABLE;
    default: return exit_code_of(code);
    }
}

int fail_error(const struct output *o, const leat_error *error)
{
    char message[512];

    snprintf(message, sizeof message, "%s%s%s", error->where, error->where[0] ? ": " : "",
             error->text);
    fflush(stdout);
    print_error("leat: %s", message);
    json_error(o, leat_code_name(error->code), message);
    return exit_code_of(error->code);
}

const char *bytes_text(uint64_t bytes, char out[static 32])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    double v = (double)bytes;
    unsigned unit = 0;

    while (v >= 999.5 && unit < 6) {
        v /= 1000;
        unit++;
    }
    snprintf(out, 32, unit == 0 || v >= 99.95 ? "%.0f %s" : "%.1f %s", v, units[unit]);
    return out;
}

const char *duration_text(int64_t ms, char out[static 32])
{
    int64_t s = ms / 1000;

    if (ms < 0)
        snprintf(out, 32, "-");
    else if (ms < 1000)
        snprintf(out, 32, "%lldms", (long long)ms);
    else if (s < 60)
        snprintf(out, 32, "%lld.%llds", (long long)s, (long long)(ms % 1000 / 100));
    else if (s < 3600)
        snprintf(out, 32, "%lldm%02llds", (long long)(s / 60), (long long)(s % 60));
    else if (s < 86400)
        snprintf(out, 32, "%lldh%02lldm", (long long)(s / 3600),
                 (long long)(s / 60 % 60));
    else
        snprintf(out, 32, "%lldd%02lldh", (long long)(s / 86400),
                 (long long)(s / 3600 % 24));
    return out;
}

const char *time_text(int64_t ms, char out[static 32])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm;
    size_t len;

    if (ms < 0 || gmtime_r(&seconds, &tm) == NULL) {
        snprintf(out, 32, "-");
        return out;
    }
    len = strftime(out, 32, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(out + len, 32 - len, ".%03dZ", (int)(ms % 1000));
    return out;
}

const char *plural(uint64_t n, const char *one, const char *more)
{
    return n == 1 ? one : more;
}

const char *count_text(uint64_t n, char out[static 32])
{
    char digits[24];
    int len = snprintf(digits, sizeof digits, "%llu", (unsigned long long)n), at = 0;

    for (int i = 0; i < len; i++) {
        if (i > 0 && (len - i) % 3 == 0)
            out[at++] = ' ';
        out[at++] = digits[i];
    }
    out[at] = '\0';
    return out;
}
