import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { udf } from '../../../src/index.ts'
import { attach } from '../../../src/node/index.ts'
import { CHECKPOINTS, recordName } from '../../../src/sql/streams/checkpoint-record.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { expectAccessible, hasBrowser, MARKUP, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

const JOIN = `select s.shop as "${MARKUP}", sum(s.amount * r.rate)::integer as total
from '/sales/*.csv' s
join (select shop, avg(rate) as rate from '/rates/*.csv' group by shop) r using (shop)
where s.shop <> '${MARKUP}'
group by s.shop order by total`

describe.runIf(hasBrowser)('a query in the web UI', () => {
  const ui = useWebUi(1, { workers: 2 })

  test('is listed once, and its page shows its text and its plan with rows and bytes', async () => {
    for (const folder of ['/sales', '/rates']) await ui.mesh.fs.mkdir(folder)
    for (const name of ['a', 'b']) {
      await ui.mesh.fs.put(`/sales/${name}.csv`, 'shop,amount\nnorth,3\nsouth,4\nwest,1\n')
      await ui.mesh.fs.put(`/rates/${name}.csv`, 'shop,rate\nnorth,2\nsouth,3\n')
    }
    const table = ui.mesh.sql(JOIN, { tuning: { wholeBytes: 0, parts: 2 } })
    await table.collect()
    const steps = await table.steps({ analyze: true })
    const page = await ui.open('jobs')
    const rows = page.locator('table.jobs tbody tr')
    await rows.locator('.pill.done').waitFor()
    expect(await rows.count()).toBe(1)
    await expectAccessible(page, 'query-list')
    await rows.getByRole('link', { name: 'select s.shop' }).click()
    const plan = page.getByRole('region', { name: 'Plan' })
    await plan.getByRole('link', { name: `Step ${steps.length}:` }).waitFor()
    await expect.poll(() => plan.getByRole('link').count(), { timeout: 30_000 }).toBe(steps.length)
    await expect.poll(() => plan.innerText(), { timeout: 30_000 }).toMatch(/\d rows, \d[^]*\/rates\/\*\.csv/)
    await expect.poll(() => page.locator('pre.query-text').textContent(), { timeout: 30_000 }).toBe(JOIN)
    expect(await page.locator('main img').count()).toBe(0)
    expect(await rows.count()).toBe(steps.length)
    const stepsWithCosts = async () =>
      new Set(await page.locator('table.costs .step a').allTextContents()).size
    await expect.poll(stepsWithCosts, { timeout: 30_000 }).toBe(steps.length)
    expect(await page.getByRole('link', { name: 'Open in SQL' }).count()).toBe(1)
    await expectAccessible(page, 'query')
  })

  test('of a DataFrame is found by its action, and shows its steps and its udf', async () => {
    const twice = udf('INTEGER', (n: number) => 2 * n)
    await ui.mesh.read
      .csv('/sales/*.csv', { schema: { shop: 'VARCHAR', amount: 'INTEGER' } })
      .where(e => e.amount.gt(1))
      .select(e => ({ doubled: twice(e.amount) }))
      .orderBy('doubled')
      .collect()
    const page = await ui.open('jobs?q=nothing')
    await sees(page, 'No job matches.')
    await page.getByRole('searchbox').fill('done dataframe COLLECT')
    await page.locator('table.jobs').getByRole('link').click()
    await page.getByText('4 calls').first().waitFor({ state: 'attached' })
    await page.locator('.query-plan').waitFor()
    expect(await page.locator('h1').innerText()).toMatch(
      /^DataFrame collect at page-query\.slow\.test\.ts:\d+/,
    )
    const calls = await page.locator('.frame-steps li').allInnerTexts()
    expect(calls.map(call => call.replace(/ at page-query.*:\d+$/, ''))).toEqual([
      'read.csv()',
      'where()',
      'select()',
      'orderBy()',
    ])
    expect(await page.locator('.query-plan a').innerText()).toBe('Step 1: scan, filter, udf, sort')
    expect(await page.getByRole('link', { name: 'Open in SQL' }).count()).toBe(0)
    await expectAccessible(page, 'data-frame')
  })

  /** Opens the only job or query that the search finds. */
  async function openFound(search: string): Promise<Page> {
    const page = await ui.open(`jobs?q=${encodeURIComponent(search)}`)
    await page.locator('table.jobs').getByRole('link').click()
    return page
  }

  const largestCost = (page: Page) => page.getByRole('region', { name: 'Largest cost' }).innerText()

  test('begins with its largest cost, counts each second once on one scale, and names steps by purpose', async () => {
    const slowly = udf('INTEGER', (id: number) => {
      sleepSync(100)
      return id
    })
    await ui.mesh.execute('create table ids as select i::int as id from range(60) r(i)')
    await ui.mesh.sql('select slowly(id) from ids', { functions: { slowly }, tuning: { parts: 2 } }).collect()
    const page = await openFound('slowly')
    await page.locator('h1 .pill.done').waitFor()
    const costs = page.locator('table.costs tbody tr')
    await expect
      .poll(() => costs.filter({ hasText: '60 calls' }).textContent(), { timeout: 30_000 })
      .toMatch(/^udf slowly\(\) at page-query\.slow\.test\.ts:\d+Step 4: udf60 calls/)
    // On a busy machine, the start of the workers may take longer than the udf.
    const [largest] = (await costs.first().innerText()).split(/\s/)
    expect(await largestCost(page)).toContain(`Largest cost: ${largest}`)
    expect(await page.locator('.query-plan a').allInnerTexts()).toEqual(
      expect.arrayContaining(['Step 1: udf trial', 'Step 3: repartition']),
    )
    const shares = await page
      .locator('table.costs .share i')
      .evaluateAll(bars => bars.map(bar => Number.parseFloat(bar.style.width)))
    expect(shares.reduce((sum, share) => sum + share)).toBeCloseTo(100, 0)
    expect(await page.locator('table.costs tbody th').allTextContents()).toEqual(
      expect.arrayContaining(
        ['planning', 'waiting', 'fetching input'].map(name => expect.stringMatching(`^${name} `)),
      ),
    )
    await expectAccessible(page, 'slow-udf')
  })

  test('names the columns of a projection, with their lines', async () => {
    await ui.mesh.execute(
      `create table texts as select i as id, repeat('x', 500) || i as s from range(50000) r(i)`,
    )
    await ui.mesh.read
      .table('texts')
      .withColumns(e => ({ digest: e.s.sha256() }))
      .select(e => ({ id: e.id, [MARKUP]: e.digest.substring(1, 8) }))
      .saveAsTable('digests')
    const page = await openFound('digests')
    await expect
      .poll(() => page.locator('table.costs th', { hasText: /^project/ }).textContent(), { timeout: 30_000 })
      .toMatch(
        /^project digest: sha256\(\) at page-query\.slow\.test\.ts:\d+; <img .*: substring\(\) at page-query[^;]*$/,
      )
    await expectAccessible(page, 'projection')
  })

  test('and other jobs are found by the tables and paths that they read or save', async () => {
    await ui.mesh.parallelize([{ n: 1 }]).saveAsTable('parcels', { name: 'one' })
    await ui.mesh.read.table('parcels').saveAsJsonLines('/exported', { name: 'two' })
    await ui.mesh.textFile('/exported').count({ name: 'three' })
    await (await ui.mesh.textFile('/exported').detached({ name: 'four' }).count()).result()
    const page = await ui.open('jobs')
    for (const [search, expected] of [
      ['parcels', ['DataFrame two', 'one']],
      ['/exported', ['DataFrame two', 'four', 'three']],
    ] as const) {
      await page.getByRole('searchbox').fill(search)
      await expect
        .poll(async () => (await page.locator('table.jobs').getByRole('link').allInnerTexts()).sort(), {
          timeout: 30_000,
        })
        .toEqual(expected.map(name => expect.stringContaining(name)))
    }
    await expectAccessible(page, 'search')
  })

  test("an RDD's job has the lines of its stages instead, and points to the profiler", async () => {
    await ui.mesh
      .range(0, 1_000, 1, 2)
      .map(n => n + 1)
      .map(n => [n % 7, n] as const)
      .reduceByKey((a, b) => a + b)
      .collect({ name: 'remainders' })
    const page = await openFound('remainders')
    expect(await largestCost(page)).toMatch(/\(\) at page-query\.slow\.test\.ts:\d+[^]*shoal run --profile/)
    expect(
      (await page.locator('.stage-lines').first().innerText()).match(/map\(\) at \S+:\d+/g),
    ).toHaveLength(2)
    await expectAccessible(page, 'rdd-lines')
  })

  test.for([
    ['select $1', { values: [1] }],
    ['from mine', { tables: { mine: '/sales/*.csv' } }],
  ] as const)('cannot be opened in the editor if it needs its program: %s', async ([sql, options]) => {
    await ui.mesh.sql(sql, { ...options, tuning: { shortPath: false } }).collect()
    const page = await ui.open('jobs')
    await page.getByRole('link', { name: sql }).click()
    await page.locator('.query-plan').waitFor()
    expect(await page.getByRole('link', { name: 'Open in SQL' }).count()).toBe(0)
  })

  test("of a stream is on the stream's page, with the backlog, the batches and the bad files", async () => {
    const peer = ui.cluster.peers[0]!
    await using program = await attach({ peers: peer.addresses(), meshKey: peer.meshKey(), onWarning() {} })
    const put = (name: string, text: string) =>
      program.fs.put(`/inbox/${name}.jsonl`, text, { parents: true })
    for (const [name, text] of Object.entries({ a: '{"n":1}\n', b: `${MARKUP}\n`, c: '{"n":2}\n{"n":4}\n' }))
      await put(name, text)
    const validate = (paths: string[]) => program.jsonLines(paths)
    for await (const { paths, txn } of program.newFiles('/inbox', {
      checkpoint: 'load',
      maxFiles: 1,
      validate,
    })) {
      await program.textFile(paths).count({ name: 'count the lines' })
      await program.range(10).count({ name: 'unrelated' })
      await program.read.json(paths).saveAsTable('loaded', { mode: 'append', ...txn })
    }
    await put('d', '{"n":3}\n')
    // A new server has not cached the list of streams.
    await using server = await ui.serve({})
    const page = await ui.open('jobs')
    await page.goto(ui.address('jobs', server))
    await page.getByRole('link', { name: 'load', exact: true }).click()
    await sees(page, 'It reads /inbox. Its backlog is 1 file. No program runs it now.')
    expect(await page.locator('.headline .note').count()).toBe(0)
    expect(await page.getByRole('heading', { name: /Partitions|unfinished batch/ }).count()).toBe(0)
    const textOf = (name: string) => page.getByRole('region', { name }).innerText()
    expect(await textOf('Bad files')).toContain('/inbox/b.jsonl')
    const batches = page.locator('table.batches tbody tr')
    await batches.getByRole('link').first().waitFor()
    for (const [at, rows] of ['2', '1'].entries()) {
      expect(await batches.nth(at).getByRole('link').allInnerTexts()).toEqual([
        'count the lines',
        expect.stringMatching(/^DataFrame saveAsTable/),
      ])
      expect(await batches.nth(at).locator('td').nth(3).innerText()).toBe(rows)
    }
    expect(await page.locator('main').innerText()).not.toContain('unrelated')
    expect(await page.locator('main img').count()).toBe(0)
    await expectAccessible(page, 'stream')
    await page.goto('about:blank')
  })

  test('the batches of tableChanges and newRows have their jobs too, and a MERGE counts its rows', async () => {
    const { mesh } = ui
    await mesh.execute(
      'create table stock as select i::int as id from range(3) r(i); create table copies (id int)',
    )
    for await (const { rows, txn } of mesh.tableChanges('stock', { checkpoint: 'copy' })) {
      await rows.count({ name: 'changes' })
      await mesh.execute(
        'merge into copies using rows on copies.id = rows.id when not matched then insert values (rows.id)',
        {
          tables: { rows },
          ...txn,
        },
      )
    }
    const source = mesh.parallelize([{ id: 1 }])
    for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 'labels' }))
      await rows.saveAsTable('labels', { mode: 'append', name: 'label' })
    const jobs = await mesh.jobs()
    const ofCopy = jobs.filter(({ batch }) => batch?.checkpoint === 'copy')
    expect(ofCopy.map(({ name }) => name)).toContain('changes')
    expect(ofCopy.flatMap(({ paths }) => paths)).toContain('/tables/copies')
    expect(jobs.find(({ name }) => name === 'label')?.batch).toMatchObject({ number: 0 })
    const stream = (await mesh.streams()).find(({ name }) => name === 'copy')
    expect(stream?.recentBatches).toMatchObject([{ writtenRows: 3 }])
  })

  test('a stream of ranges shows its backlog and positions in offsets', async () => {
    const bounds = () => [{ key: MARKUP, start: 100n, end: 109n }]
    for await (const { txn } of ui.mesh.newRanges('log', { checkpoint: 'ranges', bounds, maxOffsets: 4 }))
      if (txn.txnVersion === 1) break
    await using server = await ui.serve({})
    const page = await ui.open('jobs')
    await page.goto(ui.address('streams/ranges', server))
    await sees(page, 'Its backlog is 5 offsets, as of the last batch.')
    const textOf = (name: string) => page.getByRole('region', { name }).innerText()
    expect(await textOf('Latest batches')).toMatch(/Offsets/i)
    expect(await textOf('Partitions')).toContain(MARKUP)
    expect(await textOf('Partitions')).toContain('104')
    await expectAccessible(page, 'stream of ranges')
    await page.goto('about:blank')
  })

  test("a stream's page names its holder, or says that its checkpoint is damaged or missing", async () => {
    const page = await ui.open('jobs')
    // A new server has not cached the list of streams.
    const headlineOf = async (name: string, heading: string): Promise<string[]> => {
      await using server = await ui.serve({})
      await page.goto(ui.address(`streams/${name}`, server))
      await page.getByRole('heading', { name: heading }).waitFor()
      const texts = await page.locator('.headline :is(.lead, .note)').allInnerTexts()
      await page.goto('about:blank')
      return texts
    }
    await ui.mesh.fs.put('/arrivals/a', 'a', { parents: true })
    for await (const _ of ui.mesh.newFiles('/arrivals', { checkpoint: 'held' }))
      expect(await headlineOf('held', 'Stream held')).toEqual([
        expect.stringContaining(`It is held by process ${process.pid} on`),
      ])

    await ui.mesh.fs.put(`${CHECKPOINTS}/broken/${recordName(1)}`, 'not a record', { parents: true })
    expect(await headlineOf('broken', 'Stream broken')).toEqual([
      'No program runs it now.',
      expect.stringContaining('damaged'),
    ])
    expect(await headlineOf('absent', 'No such stream.')).toEqual([
      expect.stringContaining('There is no checkpoint absent.'),
    ])
  })

  test('shows its progress, and is cancelled from its page', async ({ onTestFinished }) => {
    const endless = ui.mesh.sql('select sum(hash(i)) from range(1000000000000) t(i)')
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const ended = endless.collect({ signal: stop.signal }).catch((error: unknown) => error)
    const page = await ui.open('jobs')
    await page.getByRole('link', { name: 'select sum(hash(i))' }).click()
    await page.getByRole('progressbar').waitFor()
    await page.locator('.headline').getByRole('button', { name: 'Cancel' }).click()
    await page.getByRole('dialog').locator('button.danger').click()
    expect(await ended).toMatchObject({ code: 'JOB_CANCELLED' })
    await page.locator('h1 .pill.cancelled').waitFor()
  })

  test('is reported as not found when its id is unknown', async () => {
    await sees(await ui.open('jobs/0123456789ab/q7'), 'No such query.')
  })
})
