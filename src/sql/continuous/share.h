// The shares of a task in what all tasks use, and its status while it waits for one. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/task.h"

/* --- share.c --- */
/* Chooses the sizes of a task that starts, and reserves memory for its state file. */
void continuous_share_open(struct continuous_task *task);
void continuous_share_close(struct continuous_task *task);
/* Returns about as much memory as the task has for its state file and its output. */
size_t continuous_share_size(const struct continuous_task *task);
/* Returns true if the open state files leave too little memory for steps and ad-hoc queries. */
bool continuous_share_has_too_many_files(const struct continuous_task *task);
/* Chooses the size of the next step, which is larger if no other task has the loan. */
void continuous_share_begin_step(struct continuous_task *task);
/* Counts the task's output again. Call it after each job. */
void continuous_share_update(struct continuous_task *task);
/* Does the same and ends the loan. Call it after a commit, a delivery or a failure. */
void continuous_share_end_step(struct continuous_task *task);
/* Adapts the next steps to the time that the target has needed for the output of the last one. */
void continuous_share_note_delivery(struct continuous_task *task);

/* --- wait.c --- */
/* Puts into the status what the task has long been waiting for and who has it, or removes that. */
void continuous_wait_report(struct continuous_task *task);
/* Fails the task because of continuous_share_has_too_many_files(). */
enum err continuous_wait_fail_files(struct continuous_task *task);
