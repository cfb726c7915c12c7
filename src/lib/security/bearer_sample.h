// A key set and tokens signed with it, for tests. The key is used nowhere else.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* An RSA key with the id k1. */
#define BEARER_SAMPLE_SET                                                                          \
    "{\"keys\": [{\"kty\": \"RSA\", \"kid\": \"k1\", \"alg\": \"RS256\", \"use\": \"sig\", \""     \
    "n\": \"txtWvaqh1Rhejrr5CUSmk9iHXyqXKDdMY0p2ln9es3SIW6_71Phue-P46PHRQD6qqiceZlq29tBLe-nOC"     \
    "rrsjJ2qPIINmURADvcJOM5s10Sul3leN9Gwu8aRYUudATY9S_oJjuJHs_wHLZs7v22tNP1Nzu2qfWxC_eR3aAKZf"     \
    "SZyogsvRDoecWQY6AVQXhP9WpQ86t9hH8P9WyHzSpxFcu4HzVRBdL9E9EszEUHZVKH22G6YNtFSsTnMZZE7BDVpM"     \
    "bhi8C9ZZp_vqINAUyUcgXiadeo_QLocs8znbwe28HFarjBaOZY7EhiAUemm0MwfANoe2EHuWQXkRr2RRSLF4w\","     \
    " \"e\": \"AQAB\"}]}"
/* Subject olga, issuer https://idp.example, audience leat; valid until 2040. */
#define BEARER_SAMPLE_VALID                                                                        \
    "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogImsxIn0.eyJzdWIiOiAib2xnYSIsICJpc3MiOiAiaHR0cHM6Ly9pZHAu"     \
    "ZXhhbXBsZSIsICJhdWQiOiAibGVhdCIsICJpYXQiOiAxNzk3NjAwMDAwLCAiZXhwIjogMjIwOTAzMjAwMCwgInNj"     \
    "b3BlIjogImEgYiJ9.T_BWAciZMqrVT6NK5Fll9SMQt9Tl5poiZ4e-Aw6hPRU52imG44e9ZCkHcJ6ExAXSJRd9Mkd"     \
    "1YZbVvhzoP19re89ug5BtsQfCOeDelfYVUe0gCeLm_RZENIhFtMYTxUSJMjKQMdLXMYfz1D5CyQ-gCIImxb98nXX"     \
    "dEeaHDyUfqhRsGMDtIxrlrfcwgElnxIkBJEGr1qKLkQQ7iUQUh-iCox02K_CMGUuaXI9Rejz__7P3VoYREMTvuRy"     \
    "4ct4vG1z3U8UB7R8xoZb1LzbjfiKy2RjyEx236xht9uTO96FYW6vs4uMtiq3eYYcUiC3frYxWONiBVPlQBjIeLdB"     \
    "-AIbgyQ"
/* The same, but expired at 1797600100 (December 2026). */
#define BEARER_SAMPLE_EXPIRED                                                                      \
    "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogImsxIn0.eyJzdWIiOiAib2xnYSIsICJpc3MiOiAiaHR0cHM6Ly9pZHAu"     \
    "ZXhhbXBsZSIsICJhdWQiOiAibGVhdCIsICJpYXQiOiAxNzk3NjAwMDAwLCAiZXhwIjogMTc5NzYwMDEwMCwgInNj"     \
    "b3BlIjogImEgYiJ9.TAifVSh4qRNMH06DKK2wNdMvjMjohCG-X-CwZxEjtaw0m4yOXBAYSA2udGbL2BUd-x1zu-h"     \
    "PZ_tWCS0tg5aOCY9E8nTbgQroOEh2fDoByX9Wo_4Vh1UDji3roywPi5JpNbSdqx4ypZYpdux-wCS-VPZWjHplGlq"     \
    "9mHtiRZ2uVNq2Squ1nLdBOQeQKnWB6T-xIbS86nBUHsH3oZbpDFqDWCFJ7ILMJN0-50_gK9G9X0WY61DZylCnQez"     \
    "c-yFDuAi9SBjbt_w4Z04hfihcu5FOMlqHdTVdLWM0xEjjbGnfydnH7oIAwvZaYqP7Fbfl8nHzit2FXAV8gLFNztt"     \
    "YxItv8w"
/* The same as the valid token, but with audience x. */
#define BEARER_SAMPLE_OTHERS                                                                       \
    "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogImsxIn0.eyJzdWIiOiAib2xnYSIsICJpc3MiOiAiaHR0cHM6Ly9pZHAu"     \
    "ZXhhbXBsZSIsICJhdWQiOiAieCIsICJpYXQiOiAxNzk3NjAwMDAwLCAiZXhwIjogMjIwOTAzMjAwMCwgInNjb3Bl"     \
    "IjogImEgYiJ9.CfTDMvVX4Prfq6lKRr78gMlyapNsNx4tWqybdPSpLiErpQLVxKbF0FKSMVcokxRaKw_1pGnkzEL"     \
    "as53g6OCelPezN0y2AAGxaPUSTlERXXRlJxei_pVwXDKbU0iWHLD4aBJ6e_x4AjpEgGGktINiVE7KU435tbyAnUJ"     \
    "srgqA5vgupc_-KQhL8O5xEYaI1Bvd69wrgCdj6xGaeovhSiQ0-j3SL8lroZ1szsLRkJKXbtskaAfsOF_9URExGY0"     \
    "PrHCGEHv5gKNRy7x4GQpe9-5GXUe5dLmp6mDK3k_PEjFrpXTWt0ZK_bXOylbaGhOdD4gMfmpBg2-osPVzhrg5CQQ"     \
    "rNQ"
