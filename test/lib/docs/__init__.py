"""Runs the manual's examples, and generates its reference pages."""
# SPDX-License-Identifier: Apache-2.0
