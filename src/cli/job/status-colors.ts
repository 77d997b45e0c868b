import { colors } from '../terminal/terminal.ts'

/** How a job's status is shown wherever jobs are listed. */
export const STATUS_COLORS = {
  waiting: colors.blue,
  running: colors.cyan,
  done: colors.green,
  failed: colors.red,
  cancelled: colors.yellow,
  lost: colors.yellow,
} as const
