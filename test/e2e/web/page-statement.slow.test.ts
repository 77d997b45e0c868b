import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { groupJobs } from '../../../src/node/control.ts'
import { entriesOf, stepsOf } from '../../../src/web/page/model/queries.ts'
import { testsPostgres, usePostgres } from '../../support/postgres-server.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { expectAccessible, hasBrowser, MARKUP, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

const MERGE = `merge into stock using (select i::int as id, '${MARKUP}' as note from range(5, 15) r(i)) new using (id)
when matched then update set note = new.note when not matched then insert`

describe.runIf(hasBrowser)('a statement in the web UI', () => {
  const ui = useWebUi(1, { workers: 2 })

  /** The entries that the work adds to the history. */
  async function entriesAfter(work: () => Promise<unknown>) {
    const before = new Set((await ui.mesh.jobs()).map(({ jobId }) => jobId))
    await work()
    const added = async () => (await ui.mesh.jobs()).filter(({ jobId }) => !before.has(jobId))
    const entries = async () => entriesOf(await added(), Date.now())
    // The end of a job reaches the list after its result has reached the program.
    await expect.poll(async () => (await entries()).map(({ status }) => status)).not.toContain('running')
    return (await entries()).map(({ name, status, steps }) => ({
      name,
      status,
      steps: steps?.flatMap(stepsOf),
    }))
  }

  async function openFound(search: string): Promise<Page> {
    const page = await ui.open(`jobs?q=${encodeURIComponent(search)}`)
    await page.locator('table.jobs').getByRole('link').click()
    return page
  }

  test('is one entry, whose page leads to the query of each step', async () => {
    await ui.mesh.execute(`create table stock as select i::int as id, 'old' as note from range(10) r(i)`)
    await ui.mesh.execute(MERGE)
    const queries = groupJobs(await ui.mesh.jobs(), Date.now()).filter(({ name }) => name.startsWith('merge'))
    expect(queries.length).toBeGreaterThan(2)
    const page = await ui.open('jobs')
    const row = page.locator('table.jobs tbody tr', { hasText: 'merge into stock' })
    await row.locator('.pill.done').waitFor()
    expect(await row.innerText()).toContain('find rows → write changed files → write new rows')
    await expectAccessible(page, 'statement-list')
    await row.getByRole('link').click()
    const steps = page.locator('table.costs').getByRole('link')
    await steps.first().waitFor()
    expect(await steps.count()).toBe(queries.length)
    expect(await page.locator('main img').count()).toBe(0)
    await expectAccessible(page, 'statement')
    await steps.filter({ hasText: 'write new rows' }).click()
    await sees(page, 'It is the step "write new rows" of its statement.')
    expect(decodeURIComponent(page.url())).toContain(queries.at(-1)!.jobId)
    await page.getByRole('link', { name: 'Statement', exact: true }).click()
    await page.getByRole('heading', { name: /^Statement/ }).waitFor()
  })

  test('has room for a time of over a minute beside its bar', async () => {
    const page = await openFound('merge into stock')
    const cell = page.locator('table.costs tbody .num:not(.wide)').first()
    for (const width of [390, 1_400]) {
      await page.setViewportSize({ width, height: 800 })
      const overflow = await cell.evaluate(element => {
        element.textContent = '59 min 59 s'
        return element.scrollWidth - element.clientWidth
      })
      expect(overflow).toBe(0)
    }
  })

  test('each statement of a script is an entry, and so is each of two that run at once', async () => {
    const script = [
      `update stock set note = 'u' where id = 1`,
      'delete from stock where id = 99',
      `insert into stock values (20, 'i')`,
      'select count(*) from stock',
      'delete from stock where id = 2',
    ]
    const changed = ['find rows', 'write changed files']
    expect(await entriesAfter(() => ui.mesh.execute(script.join(';\n')))).toEqual(
      script.map((name, at) => ({ name, status: 'done', steps: at % 4 === 0 ? changed : undefined })),
    )
    await ui.mesh.execute('create table other as from stock')
    const both = ['delete from other where id = 3', 'delete from stock where id = 3']
    const entries = await entriesAfter(() => Promise.all(both.map(sql => ui.mesh.execute(sql))))
    expect(entries.toSorted((a, b) => a.name.localeCompare(b.name))).toEqual(
      both.map(name => ({ name, status: 'done', steps: changed })),
    )
  })

  test('a DELETE that needs no job is an entry, with its rows', async () => {
    const sql = 'delete from other'
    let rowCount: number | undefined
    const entries = await entriesAfter(async () => {
      ;({ rowCount } = await ui.mesh.execute(sql))
      await expect.poll(async () => (await ui.mesh.jobs()).at(-1)?.name, { timeout: 20_000 }).toBe(sql)
    })
    expect(entries).toEqual([{ name: sql, status: 'done', steps: undefined }])
    const page = await ui.open('jobs')
    await page.getByRole('searchbox', { name: 'Search the jobs' }).pressSequentially('/tables/other')
    await page.getByRole('link', { name: sql, exact: true }).click()
    await sees(page, `The statement updated 0 rows, deleted ${rowCount} and inserted 0.`)
    await sees(page, 'It needed no job.')
    expect(await page.getByRole('link', { name: 'Open in SQL' }).count()).toBe(0)
  })

  test('has the error of a failure after its jobs', async () => {
    const merge = `merge into stock using (from (values (1), (1)) v(id)) new using (id) when matched then update set note = 'x'`
    await expect(ui.mesh.execute(merge)).rejects.toThrow('ambiguous')
    const page = await openFound('failed merge')
    expect(await page.locator('.query-reason').innerText()).toContain('ambiguous')
  })

  test('has the error of a failure after a job that is no query, and that job stays done', async () => {
    const rows = ui.mesh.range(3).map(id => ({ id, surplus: id }))
    await expect(rows.saveAsTable('stock', { mode: 'append' })).rejects.toThrow('surplus')
    const page = await openFound('failed surplus')
    expect(await page.locator('h1').innerText()).toMatch(/^saveAsTable[^]*failed/)
    expect((await ui.mesh.jobs()).at(-1)).toMatchObject({ name: 'saveAsTable: columns', status: 'done' })
  })

  test("a save names the job that computes its rows, and programs still get that job's old name", async () => {
    const rows = ui.mesh.range(0, 4, 1, 2).map(id => {
      sleepSync(300)
      return { id }
    })
    const computed = { status: 'done', steps: ['compute rows', 'write'] }
    expect(await entriesAfter(() => rows.saveAsTable('slow'))).toEqual([{ name: 'saveAsTable', ...computed }])
    expect((await ui.mesh.jobs()).at(-2)).toMatchObject({
      name: 'saveAsTable: columns',
      title: 'saveAsTable: compute rows',
    })
    expect(await entriesAfter(() => rows.saveAsParquet('/slow', { name: 'export' }))).toEqual([
      { name: 'export', ...computed },
    ])
    const page = await openFound('/tables/slow')
    await page.locator('table.costs').waitFor()
    await expectAccessible(page, 'save')
    await page.getByRole('link', { name: 'compute rows' }).click()
    await page.getByRole('heading', { name: /^saveAsTable: compute rows/ }).waitFor()
  })

  test('a save with replaceWhere keeps its name', async () => {
    const save = () =>
      ui.mesh.sql('select 1::double as id').saveAsTable('slow', { mode: 'overwrite', replaceWhere: 'id = 1' })
    expect(await entriesAfter(save)).toEqual([
      {
        name: 'select 1::double as id',
        status: 'done',
        steps: expect.arrayContaining(['write', 'check new rows', 'find rows']),
      },
    ])
  })

  test('a COPY of an RDD includes the job that computes it', async () => {
    const rows = ui.mesh.range(3).map(id => ({ id }))
    const copy = `copy rows to '/copied' (format parquet)`
    expect(await entriesAfter(() => ui.mesh.execute(copy, { tables: { rows } }))).toEqual([
      // One query stores the result, and another writes the files.
      { name: copy, status: 'done', steps: ['compute rows', 'write', 'write'] },
    ])
  })

  test('is cancelled from its page', async ({ onTestFinished }) => {
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const rows = ui.mesh.range(0, 10_000, 1, 1).map(id => {
      sleepSync(100)
      return { id }
    })
    const ended = ui.mesh
      .execute('insert into stock by name from rows', { tables: { rows }, signal: stop.signal })
      .catch((error: unknown) => error)
    const page = await openFound('running insert')
    await page.locator('.headline').getByRole('button', { name: 'Cancel' }).click()
    await page.getByRole('dialog').locator('button.danger').click()
    expect(await ended).toMatchObject({ code: 'JOB_CANCELLED' })
    await page.locator('h1 .pill.cancelled').waitFor()
  })

  describe.runIf(testsPostgres)('of a mirror', () => {
    const postgres = usePostgres()

    test('is its whole refresh', async () => {
      const { url, client } = postgres()
      await client.query(`create table orders (id int primary key, amount int);
        insert into orders select i, i from generate_series(1, 20) i`)
      const refresh = () => ui.mesh.mirrorPostgres(url, 'orders', { into: 'orders' })
      const entry = { name: 'mirrorPostgres into orders', status: 'done' }
      expect(await entriesAfter(refresh)).toEqual([{ ...entry, steps: ['write all rows'] }])
      await client.query('update orders set amount = 0 where id = 1; delete from orders where id = 2')
      expect(await entriesAfter(refresh)).toEqual([
        { ...entry, steps: expect.arrayContaining(['count rows', 'find rows', 'write updated rows']) },
      ])
      await expectAccessible(await ui.open('jobs'), 'statement-history')
    })
  })
})
