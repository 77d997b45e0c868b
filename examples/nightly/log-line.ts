import { z } from 'zod'

const Request = z.object({
  /** In UTC, such as `2027-01-04T09:30:00Z`. */
  time: z.iso.datetime(),
  customerId: z.int32().positive(),
  status: z.int().min(100).max(599),
  bytes: z.int().nonnegative(),
})

export type LogLine = { request: z.infer<typeof Request> } | { line: string; reason: string }

/** Returns the reason instead of throwing, so that one bad line does not fail the night's run. */
export function parseLine(line: string): LogLine {
  let json: unknown
  try {
    json = JSON.parse(line)
  } catch {
    return { line, reason: 'not JSON' }
  }
  const { data, error } = Request.safeParse(json)
  return error === undefined ? { request: data } : { line, reason: z.prettifyError(error) }
}
