/** Runs a client of compared/ against a new PostgreSQL server and against Shoal, and compares its results. See run.sh. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { startPostgres } from '../../test/support/postgres-server.ts'

const [client = '', shoalUrl = '', program = '', ...options] = process.argv.slice(2)
const TIMEOUT_MS = 300_000

await using resources = new AsyncDisposableStack()
const postgres = await startPostgres(resources)
await postgres.client.query(`alter database postgres set timezone = 'UTC'`)
await postgres.client.query(readFileSync(new URL('compared/library.sql', import.meta.url), 'utf8'))

/** A client prints a line for each read: its name, a tab, and its result or FAILED. */
async function resultsAt(url: string): Promise<Map<string, string>> {
  const { stdout } = await promisify(execFile)(program, [...options, url], {
    env: { ...process.env, REFERENCE_URL: postgres.url },
    timeout: TIMEOUT_MS,
  })
  const results = new Map<string, string>()
  for (const [, name = '', result = ''] of stdout.matchAll(/^(.+?)\t(.*)$/gm))
    results.set(name, name.endsWith('(other digits)') ? rounded(result) : result)
  return results
}

/** Hides two documented differences: the last digits of a numeric quotient, and trailing zeros. */
function rounded(result: string): string {
  return result.replaceAll(/\d+\.\d+/g, digits => String(Number(Number(digits).toPrecision(13))))
}

const [wanted, seen] = await Promise.all([resultsAt(postgres.url), resultsAt(shoalUrl)])
assert.ok(wanted.size > 0, `${client} printed no result`)
for (const [name, result] of wanted) {
  // Two errors or two empty results would prove nothing.
  if (seen.get(name) === result && !/^(?:FAILED|\[\]$)/.test(result)) console.log(`ok ${client}: ${name}`)
  else {
    console.log(`not ok ${client}: ${name}\n  PostgreSQL: ${result}\n  Shoal:      ${seen.get(name)}`)
    process.exitCode = 1
  }
}
