import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync } from 'node:fs'
import { expect } from 'vitest'

/** With SHOAL_FALLBACKS=FILE, each query that falls back to one task adds a line of JSON to that file. */
const log = process.env['SHOAL_FALLBACKS']

subscribe('shoal:sql:fallback', fallback => {
  const { testPath, currentTestName } = expect.getState()
  if (log) appendFileSync(log, `${JSON.stringify({ testPath, currentTestName, fallback })}\n`)
})
