import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { viewJob, type JobListing, type JobView } from '../../../src/node/control.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { waitFor } from '../../support/wait-for.ts'
import { cellsOf, expectAccessible, hasBrowser, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

describe.runIf(hasBrowser)('the web UI agrees with the program', () => {
  const ui = useWebUi(1, { workers: 2 })

  function lastJob(matches: (job: JobListing) => boolean): Promise<JobListing> {
    return waitFor('the job', async () => (await ui.mesh.jobs()).findLast(matches))
  }

  async function viewOf({ jobId }: Pick<JobListing, 'jobId'>): Promise<JobView> {
    return viewJob(jobId, await Array.fromAsync(ui.mesh.jobEvents(jobId, { follow: true })))
  }

  async function rowsOfStages({ jobId }: JobListing): Promise<string[]> {
    const page = await ui.open(`jobs/${jobId}`)
    return await cellsOf(page.locator('table.of-stages'), 'Rows')
  }

  async function openStep(page: Page, step: string): Promise<void> {
    await page.locator('table.costs').getByRole('link', { name: step }).last().click()
    await page.locator('.query-plan').waitFor()
  }

  test('about the rows that a SQL step has written or shuffled', async () => {
    await ui.mesh.execute(`create table items (id int, note text);
      alter table items set tblproperties (delta.enableDeletionVectors = true)`)
    const rows = ui.mesh.range(0, 877, 1, 3).map(id => ({ id, note: 'old' }))
    const { rowCount } = await ui.mesh.execute('insert into items by name from rows', { tables: { rows } })
    expect(rowCount).toBe(877)
    const written = await lastJob(({ statement, status }) => statement?.step === 'write' && status === 'done')
    expect((await rowsOfStages(written)).at(-1)).toBe('877')

    // Each of its two files is a task.
    await ui.mesh.execute('create table twice as from items; insert into twice from items')
    const sql = 'select id % 50 as k, count(*) from twice group by k'
    expect(await ui.mesh.sql(sql, { tuning: { parts: 2, wholeBytes: 0 } }).collect()).toHaveLength(50)
    const shuffled = await lastJob(({ query }) => query?.text === sql && query.step === 0)
    const exchanged = 2 * 50
    expect((await viewOf(shuffled)).stages[0]!.sums).toMatchObject({
      inRecords: exchanged,
      outRecords: exchanged,
    })
    // The second stage only collects the sizes of the shuffle.
    expect(await rowsOfStages(shuffled)).toEqual([`${exchanged}`, '–'])
  })

  test('about the rows of a MERGE, whose steps do not offer to run it without its RDD', async () => {
    const changes = ui.mesh.range(600, 900).map(id => ({ id, note: 'new' }))
    const merge = `merge into items using changes using (id) -- ${'a long comment '.repeat(20)}
      when matched and items.id < 850 then delete
      when matched then update set note = changes.note
      when not matched then insert`
    const { rowCounts } = await ui.mesh.execute(merge, { tables: { changes } })
    expect(rowCounts).toEqual({ updated: 27, deleted: 250, inserted: 23 })
    const { statement } = await lastJob(job => job.statement?.rowCounts !== undefined)
    expect(statement?.rowCounts).toEqual(rowCounts)

    const page = await ui.open(`jobs/${statement!.id}`)
    const counts = 'The statement updated 27 rows, deleted 250 and inserted 23.'
    await sees(page, counts)
    await expect.poll(() => page.locator('.query-text').textContent(), { timeout: 30_000 }).toBe(merge)
    await expectAccessible(page, 'statement with counts')
    for (const [step, rows] of [
      ['write deletion vectors', 250 + 27],
      ['write updated rows', 27],
      ['write new rows', 23],
    ] as const) {
      await openStep(page, step)
      await page
        .locator('.query-plan .flow', { hasText: new RegExp(`^${rows} rows`) })
        .first()
        .waitFor()
      await sees(page, counts)
      expect(await page.getByRole('link', { name: 'Open in SQL' }).count()).toBe(0)
      if (step === 'write deletion vectors') await expectAccessible(page, 'step with counts')
      await page.goBack()
    }
    const steps = (await ui.mesh.jobs()).filter(job => job.query && job.statement?.id === statement!.id)
    for (const job of steps) expect((await viewOf(job)).query?.isStandalone).toBe(false)
  })

  test.each([
    ['while tasks run', 20_000],
    ['after the last task', 0],
  ])('about a merging function that throws %s', async (name, lastTaskMs) => {
    const numbers = ui.mesh.range(0, 3, 1, 3).map(n => {
      if (n === 2) sleepSync(lastTaskMs)
      return n
    })
    const sum = numbers.aggregate(
      0,
      (a, b) => a + b,
      (a, b) => {
        if (b === (lastTaskMs === 0 ? 2 : 1)) throw new RangeError('these do not add up')
        return a + b
      },
      { name },
    )
    await expect(sum).rejects.toThrow(new RangeError('these do not add up'))
    const { jobId, reason } = await lastJob(job => job.name === name && job.status === 'failed')
    expect(reason).toBe('the program failed to merge the results: these do not add up')
    await expect
      .poll(() => viewOf({ jobId }), { timeout: 30_000 })
      .toMatchObject({ status: 'failed', error: { message: reason } })
    const page = await ui.open(`jobs/${jobId}`)
    await page.locator('h1 .pill.failed').waitFor()
    await page.getByRole('heading', { name: 'these do not add up' }).waitFor()
  })

  test('about a job that it has left early', async () => {
    const numbers = ui.mesh.range(0, 200, 1, 200).map(n => {
      sleepSync(100)
      return n
    })
    for await (const _ of numbers.toLocalIterator()) break
    const ended = await lastJob(({ name, status }) => name === 'toLocalIterator' && status !== 'running')
    expect(ended).toMatchObject({ status: 'cancelled', reason: expect.stringContaining('stopped it') })
  })

  test('about the tasks that a peer has accepted beyond its workers', async () => {
    await using _job = await gatedJob(ui.mesh, 40)
    const accepted = async () => (await ui.mesh.report()).peers[0]!.vitals!.runningTasks
    await waitFor('a queue', async () => (await accepted()) > 2)
    const page = await ui.open('')
    await waitFor('the same count', async () => {
      const [shown] = await cellsOf(page.locator('table.peers'), 'Tasks')
      return shown === `2/2, ${(await accepted()) - 2} waiting`
    })
    await expectAccessible(page, 'waiting tasks')
  })

  test('about the jobs that a search finds, also after a reload', async () => {
    const page = await ui.open('jobs')
    const search = page.getByRole('searchbox', { name: 'Search the jobs' })
    await search.pressSequentially('failed add up')
    await search.press('Enter')
    await page.reload()
    expect(await search.inputValue()).toBe('failed add up')
    const failed = (await ui.mesh.jobs()).filter(({ status }) => status === 'failed')
    expect(await page.locator('table.jobs tbody tr').count()).toBe(failed.length)
  })
})
