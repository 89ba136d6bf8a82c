/* SPDX-License-Identifier: Apache-2.0
 *
 * Signatures of "text" in every algorithm, made with Python's cryptography package. Some
 * numbers of the keys have a leading zero too many or too few, as providers publish them.
 */
#include "proto/base/base64.h"
#include "proto/auth/token_keys.h"
#include "tests/support/suite.h"

#include <openssl/err.h>

static const char key_set[] =
    "{\"keys\":["
    "{\"kty\":\"RSA\",\"kid\":\"rsa\",\"e\":\"AQAB\",\"n\":\"AJ2_r378IrnoYSTe9rOt-_gGe"
    "PnWGNaB5UFlrONZWbJs-plfSKMO_7wCWiZCT3RlbpdepJoF42VR8USPld7Mt3CUd1F"
    "dGXyhi0PRr5_MQmivNW91UgHQ9r1-5n1NHADk66PsTI7Q2aby0pzPl5wphYTc0TKwc"
    "4ZaC5S-HyODz6gOOLtiP7OvT2iF3y840Bl63cMMckWCSuvz4wQ2xJqVyL2ptJ2l0G1"
    "_EOKKRChHy28MOO0XeSnEdL6msPJCsbf8Xy_Vt5Fi1h3R7RGqUnoaNV_ISJgsPWTP7"
    "ugMEK5cVTGNK1T3ozFGbpFNdoxYwv7ckJ1mr_R_hljEHMdpu9Svakc\"},"
    "{\"kty\":\"EC\",\"kid\":\"P-256\",\"crv\":\"P-256\",\"x\":\"pPDDqKegY7aHIBXx37-8J"
    "tSPxkC0rb5qedxk4P2hBkk\",\"y\":\"8dNXhTk35ax5oeONIWpeKB9LSI4kJCh9GS4ad"
    "PtEmPI\"},"
    "{\"kty\":\"EC\",\"kid\":\"P-384\",\"crv\":\"P-384\",\"x\":\"kkDdWUN7Qq1l7VTV9n1P5"
    "dVE4RcKbs7tPnxVqTGbapzwQa_Hkj9D74gMGZegFcos\",\"y\":\"AIk77a1VPC2WDN1J"
    "3ivvy2QD6icvvBFObAxO6xdBGeCCZS-Vit_Ctu86oLVy-s0Xgg\"},"
    "{\"kty\":\"EC\",\"kid\":\"P-521\",\"crv\":\"P-521\",\"x\":\"6A0gA8ZmyGapzE5_zTRj-"
    "uH8lhjnf26Aq3X9FZ1pCVOZjb4sGhi1_a5Ycvxs4UkjuLzJvkjZLbPWHxB3xY_tGDA"
    "\",\"y\":\"ACIDyjZ48gxnclnQ-grJ4Lrp93leVSJk-T3apE7Zl60OSJ3DcjD-wEwdmBu"
    "7HGiltSlfONdykqJkv20OB4RFOMEf\"},"
    "{\"kty\":\"OKP\",\"kid\":\"Ed25519\",\"crv\":\"Ed25519\",\"x\":\"WojkF1nKqXnyX_xy"
    "sV1xk21ggtoPA-IyI3Szzl0OdtA\"},"
    "{\"kty\":\"OKP\",\"kid\":\"Ed448\",\"crv\":\"Ed448\",\"x\":\"azA3dwaYVLHes38R9eK-"
    "m3rWKBpxGmjDn7JG31wiMytYp3bsKNiv1iMeZf6VIpxnszeKHXpuZ3aA\"}"
    "]}";

static const struct {
    const char *algorithm, *id, *signature;
} rows[] = {
    {"RS256", "rsa",
     "en_5PtKn4A2uRQcTq90iaFMQ0_u0Fq6HBH2f-sRSSsAbDIVG3N23g_7PzwEnY3DXCXUJcBGuYju1"
     "ScRHRQzVqsd17DYC3sGedv54sWzVh-eu59XBhVRgdiKCD5x5pXHpBGdiV9NqFBJB8TyBK-r7vLxu"
     "kK4UF5DbWHrOt_ydqa-9p2bE7e5gXmoTIr_sfZdklq7VLNa5O0vuyapwVcXfvyOXFn2WM-sTRZiJ"
     "QLAANTw6Lc1iUIpdyy8p4-3_Q_lsViDoKEpc4FvUNRjt65X9ZFG_17C9kTvu5mJDuYvnqz8FQS6r"
     "oYJoosixQoN9TdiYwe3Pqdbr9-XDP-P6Q9Bw3A"},
    {"RS384", "rsa",
     "WeIiHL9z5YRK5CksmbsMTpdlfX7mpKNDncqTUrzkjzaf8d4Wv0rG2CoW_0qLRlZ5P-HhS_Wpbtqz"
     "19MV5qoeF3fbK-lRPlk1XZI48y4mG0KgyLWWtj4ZphexNK6WNWsV612h7aq0MYFawOGb_-cmV2ef"
     "9M8DszE0wR3L_pITh1nq8wclqdbQea9AYhBgDpyaiun2pGtI3TZlDwTL_vwASXnx-A1YyeztjvJT"
     "c-5vZjGyGnxu2hyjyTb-b-IXre0slGHosa8DioK9cOI-w6rLxqnWtoAoAOm3h_uneovQg8MxBqdz"
     "yGAIb8qR_g_tDs6xn5o7yHS7NvpA5lemSQqm-A"},
    {"RS512", "rsa",
     "IYNAmGXZQOL-ZJnHL2XN9pSBW8NuX4loaukcHoKigCDnZj-jXyroaqx6UVO3Q4Phv3YcLsJv7JLj"
     "Tw8uBBAdUOMicafVKCthv2IN4Qju8YN-oqJ_fYPJ-Kr8ZZvVrjzIi4u9DVzKd8wOETJTZ_ZKbA30"
     "AZM3Ulc9MDbCTGsfvzsog5qKr7AbvL_oTshT47mdaQgtPpK4WtHcpy0TBCaquTsYDchgpA2F_s9X"
     "orUIqXboESqruu_IYRRZ6L4y09sBSDghG8ceL2YhFcolPcCzpzg7lDZcCffkX4KKmzbSuZ1QxY00"
     "SV0GT40ip21uKe6DGZ9vGWKltm6gNMNWdIpwTA"},
    {"PS256", "rsa",
     "l4IGe_UfjuTfdrjmdFZ8KLP5vigrNTj3vdsvPTDd7YgjXkKOA4Y9cgfYQeqCTKZjDZu0tSFD0i86"
     "q4zp_E8E9kTZ61H4kHnvuZK6eFMmNynhsVfc84QAnSJ7j3CcmNR9ZWqul53QQUL5qL8OtutY4BMn"
     "zp48WUHJbnnq1ZeMF701xSwODYea8Jc6LTPZGmK4FZI-bbCleQwXCFzjuYl1ctngUmpu9UL55xDP"
     "YirM61GN-NRXvW5_SFp1winx2WkuXhxMk_ibEk0_N3DYyBqspXNgXQVE2phs0yuHWjhoyRvH5pUH"
     "2BzuYR56SXA7rEWngT6KcF3pAmfGqu39PMBN-g"},
    {"PS384", "rsa",
     "IQculebz6FffXQSr1VLhyVhpfZqRwJhyhH8yYJ48DcBs2TZckQdgcw8N4gFQg56_791MFgydtnBk"
     "TF1zQ2DX_GwODXdjAUa5gykB6BBYa7xCkp6PH7sQvklCBpU1aZzoGcjRmidOPuCVJ01g9fbKGwVk"
     "eEXTa2dD4lmIa9WdVAaf8ubjvMRlvC5sZwn-0gCZd_u_TVsK449jfp6qNG0mHXyQYQOKFZ34iSbg"
     "vHDoNix2YSVRFlZD6uzeQaZ0C0d2XcuI4LfDeykHzm75cznK8WJUQ1b3H8YQUM_wF1LMrkZaMolx"
     "UfnJ9-bH-E9p7n9pG-60A4Is-lPsomOWk_TPGw"},
    {"PS512", "rsa",
     "YvBxxP2neXLXzNwnrLIVnuNEYuLU7nXLtdrPkWkSifYzQnj2HMcZYb-kQjTx05Pfnzcbm_ftmOk6"
     "uqRmVyAqvGP-tKYxUTc34SKl_xh-RfCC7Q6rUJoUfQdAx-DkWARDye4qAAvxAHEFd9koxKmwrLTv"
     "VT5ffT-pgM9u7k-m5eQFvr5sDVWkuHu04YFqmDCFd20RxZ_j-aO48V3GXbu3oY1KxWg8_TVrMVyg"
     "DtaWDza565sXCxEzXC4oR9YYvDcEKQHwuE463OaD4w88sujz0eR5obt5L8T3r7TsTPvBPF3dR2nB"
     "qLadxzFWLnqJyTvtP0QwlEifnG0OcRFMa7OJSQ"},
    {"ES256", "P-256",
     "A23JwqEqQYNXV-PXcUW359fnaBs44yzz7O606hLAQd-N3r8oKpzyr5qBzZH2LYHXFZcQurId4g47"
     "oN0grq-brQ"},
    {"ES384", "P-384",
     "KKlVoeU6Wpm3xMYoCeeQq-g1SMSY7IlHXFjGFGi2m_TuB8BHCQ61-LXIUomhCo5Artp1zwXBmde3"
     "-q6IhEOcI1nwWO4mUQSjnAZrYdw2Ax6BNkyuuSrMsj1IEn5dYM_p"},
    {"ES512", "P-521",
     "ANdwGAnBMEJwtH5pLZUTRIIU1xxiISfa757TD5VWJsng5RBRC2mu9Kh_WMdefRGTkNVFs8B5pJHy"
     "XfeCvt2j-XrWARARpe5vIUAcK0wkqiqbIP0KvKuPe4muQoG9kRqD5V-Tamq2hVcKHgpQ1Qh_dFEp"
     "VwnxarCj4GZVvTys2-VnKR5K"},
    {"EdDSA", "Ed25519",
     "uJEm6Pz2E025znk89jmH0XqlrytOL324e6GdlrsZO_dyw1vcoXQ7ZNp5Y0JnVAMnKUJU4n2SHDfD"
     "w3pffAWODQ"},
    {"EdDSA", "Ed448",
     "zKqBkjgW4GOQNbQT5mo6Tw6AXUy-xYVWvAUpSS8IYsYpMro0Jy0DXw_kSlX_o-WCpjBbyA-czG4A"
     "Nv_gL0QDJ59Sdqhn3dXurkPMdY4cYMaVgDXMetou1q-oCJBMZQpdpY8mW0V9-_3G5nJftoCKbQoA"},
};

START_TEST(signatures_verify_with_their_own_algorithm_only)
{
    const char *id = rows[_i].id;
    uint8_t room[512];
    struct writer w = writer_fixed(room, sizeof room);
    struct token_keys *keys = NULL;
    enum token_algorithm own;
    struct bytes signature;
    char why[160];

    ck_assert_msg(!token_keys_read(bytes_of(key_set), &keys, why), "%s", why);
    ck_assert(token_algorithm_parse(rows[_i].algorithm, &own));
    ck_assert(base64_read(&w, BASE64_URL, bytes_of(rows[_i].signature)));
    signature = (struct bytes){w.data, w.len};
    for (enum token_algorithm a = 0; a < TOKEN_ALGORITHMS; a++)
        ck_assert_int_eq(!token_keys_verify(keys, a, id, bytes_of("text"), signature),
                         a == own);
    ck_assert_int_eq(token_keys_verify(keys, own, id, bytes_of("test"), signature),
                     REFUSAL_TOKEN_SIGNATURE);
    signature.len--;
    ck_assert_int_eq(token_keys_verify(keys, own, id, bytes_of("text"), signature),
                     REFUSAL_TOKEN_SIGNATURE);
    ck_assert_uint_eq(ERR_peek_error(), 0);
    token_keys_free(keys);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, signatures_verify_with_their_own_algorithm_only, 0,
                        sizeof rows / sizeof rows[0]);
}
