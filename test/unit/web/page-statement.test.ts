import { describe, expect, test, vi } from 'vitest'
import { QueryTrace } from '../../../src/rdd/plan/traces/query-trace.ts'
import { StatementTrace } from '../../../src/rdd/plan/traces/statement-trace.ts'
import { runWrite } from '../../../src/rdd/plan/write-origin.ts'
import type { ListedJob } from '../../../src/web/api/api-types.ts'
import { entriesOf, matchesSearch, shownStatus } from '../../../src/web/page/model/queries.ts'

const TEXT = 'delete from t where id = 1'

/** The only job of the statement's query number `at`. The statement begins at 0, and each step takes a second. */
function step(at: number, name: string, more: Partial<ListedJob> = {}): ListedJob {
  return {
    jobId: `a/${at}`,
    name: 'sql',
    requester: 'c',
    relay: 'p',
    status: 'done',
    startedMs: at * 1_000,
    endedMs: (at + 1) * 1_000,
    query: { id: `a/q${at}`, text: TEXT, leadMs: 0, tasks: 2, step: 0 },
    statement: { id: 'a/s1', text: TEXT, step: name, leadMs: at * 1_000 },
    ...more,
  }
}

const entries = (...jobs: ListedJob[]) => entriesOf(jobs, 10_000)

describe('the entry of a statement', () => {
  test('spans its steps and the planning before them, and is found by what any step has', () => {
    const all = entries(step(1, 'find rows', { paths: ['/source'] }), step(2, 'write', { paths: ['/t'] }))
    expect(all).toMatchObject([
      { jobId: 'a/s1', name: TEXT, status: 'done', startedMs: 0, endedMs: 3_000, tasks: 4 },
    ])
    expect(matchesSearch(all[0]!, '/source /t find a/q1')).toBe(true)
  })

  test('is its query if it has only one', () => {
    expect(entries(step(1, 'find rows'))).toMatchObject([{ jobId: 'a/q1', name: TEXT }])
  })

  test('is done if a rerun succeeds, or if only the compaction after its commit fails', () => {
    const failed = { status: 'failed', reason: 'gone' } as const
    expect(entries(step(1, 'write', failed), step(2, 'write'))).toMatchObject([{ status: 'done' }])
    expect(entries(step(1, 'write'), step(2, 'compact', failed))).toMatchObject([{ status: 'done' }])
    expect(entries(step(1, 'find rows'), step(2, 'write', failed))).toMatchObject([failed])
  })

  test('runs between its steps, and is unknown if its program never reports its success', () => {
    const found = step(1, 'find rows')
    found.statement = { ...found.statement!, awaitsSuccess: true }
    const shown = (nowMs: number, ...jobs: ListedJob[]) => entriesOf(jobs, nowMs).map(shownStatus)
    expect(shown(10_000, found)).toEqual(['running'])
    expect(shown(100_000, found)).toEqual(['unknown'])
    expect(shown(100_000, found, step(2, 'write'))).toEqual(['unknown'])
    expect(shown(100_000, found, step(2, 'write'), step(3, 'compact'))).toEqual(['done'])
    expect(shown(10_000, { ...found, statement: { ...found.statement, hasSucceeded: true } })).toEqual([
      'done',
    ])
  })

  test('does not exist for the records of 0.7.0, whose queries are listed one by one', () => {
    const old = [step(1, 'find rows'), step(2, 'write')].map(({ statement: _statement, ...job }) => job)
    expect(entries(...old).map(({ jobId }) => jobId)).toEqual(['a/q1', 'a/q2'])
  })

  test("gets a mirror's failure, so that its last query stays done for programs", async () => {
    const statement = new StatementTrace('mirrorPostgres into t')
    const origin = { statement, lastQuery: new QueryTrace(TEXT, {}, true), isOneStatement: true } as const
    const endQuery = vi.fn<() => void>()
    await expect(
      runWrite(origin, { endQuery }, () => Promise.reject(new Error('no commit'))),
    ).rejects.toThrow('no commit')
    expect(endQuery.mock.calls).toEqual([[statement, 'no commit', true]])
  })

  test('has a short text without the secrets of URLs', () => {
    const sql = `insert into t\n  from 'https://user:secret@example.com/a.csv?key=secret' -- ${'x'.repeat(500)}`
    const { text } = new StatementTrace(sql).report('a/s1')
    expect(text).toMatch(/^insert into t from 'https:\/\/example\.com\/a\.csv/)
    expect(text).not.toContain('secret')
    expect(text).toHaveLength(200)
  })
})
