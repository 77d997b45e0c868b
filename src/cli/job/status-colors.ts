import { colors } from '../terminal/terminal.ts'

/** How a job's status is shown wherever jobs are listed. */
export const STATUS_COLORS = {
  running: colors.cyan,
  done: colors.green,
  failed: colors.red,
  cancelled: colors.yellow,
} as const
