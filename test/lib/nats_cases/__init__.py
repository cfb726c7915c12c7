"""The base classes, configurations and models of the tests of NATS and JetStream."""
# SPDX-License-Identifier: Apache-2.0
