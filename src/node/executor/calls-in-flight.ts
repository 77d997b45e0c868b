import { readFileSync } from 'node:fs'
import { z } from 'zod'
import type { WireError } from '../../base/index.ts'
import type { CallRecord } from '../../rdd/index.ts'

const RECORD = z.object({
  elements: z.array(z.string()),
  count: z.number(),
  skipped: z.array(z.tuple([z.number(), z.number()])),
})

/** Reads what a dead worker's `CallFile` holds. Most workers have none, and a kill may have cut a write short. */
export function readCallFile(path: string): CallRecord | undefined {
  try {
    return RECORD.parse(JSON.parse(readFileSync(path, 'utf8').split('\n', 1)[0]!))
  } catch {
    return undefined
  }
}

/** Adds the elements that were in flight to the error of a crash or a timeout. */
export function withElements(error: WireError, record: CallRecord | undefined): WireError {
  if (record === undefined || record.elements.length === 0) return error
  const { elements, count } = record
  const others = count > elements.length ? ` and ${count - elements.length} more` : ''
  const what = count === 1 ? 'element' : `${count} elements`
  return {
    ...error,
    message: `${error.message} (${what} in flight: ${elements.join(', ')}${others})`,
    // The scheduler compares failures by this message, since the elements may differ between peers.
    details: { ...error.details, elements, message: error.message },
  }
}
