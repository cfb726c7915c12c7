"""The base classes, generators and models of the tests of SQL."""
# SPDX-License-Identifier: Apache-2.0
