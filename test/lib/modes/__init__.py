"""Runs the tests of a single server on a founded cluster (test/modes/README.md)."""
# SPDX-License-Identifier: Apache-2.0
