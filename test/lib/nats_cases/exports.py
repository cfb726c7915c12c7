"""Accounts that export and import streams and services under other subjects."""
# SPDX-License-Identifier: Apache-2.0

ACCOUNTS = """
accounts {
    SHOP {
        users: [{user: shop, password: shop}]
        msg_trace: parents
        mappings: {id: "id.{{account-hash()}}"}
        exports: [
            {stream: "temp.*.*.>"}, {stream: "alarm.fire"}, {service: "add.*.*"}, {service: time}
            {service: "turn.*.*.*"}
            {service: "bill.*.*", account_token_position: 2}
            {service: "open.*", allow_trace: true}, {service: "closed"}
            {service: "all.*", latency: measured}, {service: "absent", latency: measured}
            {service: "slow", threshold: "1ms", latency: {subject: measured, sampling: 100%}}
            {service: "asked", latency: {subject: measured, sampling: headers}}
            {service: "own", latency: measured}, {stream: "id.{{account-hash()}}"}
            {service: "quote.*"}, {stream: "quote.*", accounts: [PRESS]}
        ]
        imports: [{service: {account: SHOP, subject: own}}]
    }
    WEB {
        users: [{user: web, password: web}
                {user: shy, password: shy, permissions: {publish: {deny: parents}}}]
        trace_dest: {dest: parents, sampling: 100}
        exports: [{stream: "quoted.*", accounts: [PRESS]}]
        imports: [
            {stream: {account: SHOP, subject: "temp.*.*.>"}, to: "t.$2.{{wildcard(1)}}.>",
             allow_trace: true}
            {stream: {account: SHOP, subject: alarm.fire}, to: "shop.*"}
            {stream: {account: SHOP, subject: "id.{{account-hash-import()}}"},
             prefix: "{{account-hash()}}"}
            {service: {account: SHOP, subject: "add.*.*"}, to: "$2.plus.$1"}
            {service: {account: SHOP, subject: "add.*.*"}, to: "sum.*.$1"}
            {service: {account: SHOP, subject: "turn.*.*.*"}, to: "turned.$3.$1.by.$2"}
            {service: {account: SHOP, subject: time}, to: "time.>"}
            {service: {account: SHOP, subject: "bill.WEB.*"}, to: "bill.*"}
            {service: {account: SHOP, subject: "open.*"}}
            {service: {account: SHOP, subject: closed}}
            {service: {account: SHOP, subject: all.plain}}
            {service: {account: SHOP, subject: all.shared}, share: true}
            {service: {account: SHOP, subject: absent}}
            {service: {account: SHOP, subject: slow}}
            {service: {account: SHOP, subject: asked}}
            {service: {account: SHOP, subject: "quote.*"}}
        ]
    }
    PRESS {
        users: [{user: press, password: press}]
        imports: [{stream: {account: SHOP, subject: "quote.*"}}
                  {stream: {account: WEB, subject: "quoted.*"}}]
    }
}
"""
