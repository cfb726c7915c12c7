"""The workload of each capability, and the contexts in which it runs (test/SEAMS.md)."""
# SPDX-License-Identifier: Apache-2.0
