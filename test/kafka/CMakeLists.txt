# A Kafka client in C.
pkg_check_modules(RDKAFKA REQUIRED IMPORTED_TARGET rdkafka)
leat_client(talk_rdkafka_client rdkafka.c PkgConfig::RDKAFKA)
