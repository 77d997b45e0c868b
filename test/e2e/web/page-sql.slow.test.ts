import { readFile } from 'node:fs/promises'
import { parquetReadObjects } from 'hyparquet'
import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { expectAccessible, hasBrowser, MARKUP, sees, tabTo } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'
import { waitFor } from '../../support/wait-for.ts'

const ui = useWebUi()

const ENDLESS = 'select sum(hash(i)) from range(1000000000000) t(i)'

const editorOf = (page: Page) => page.getByRole('textbox', { name: 'SQL' })
const linkWith = (q: string): string => `sql?${new URLSearchParams({ q }).toString()}`

async function run(sql: string): Promise<Page> {
  const page = await ui.open(linkWith(sql))
  await editorOf(page).press('Control+Enter')
  return page
}

async function textIn(page: Page): Promise<string> {
  return (await editorOf(page).locator('.cm-line').allTextContents()).join('\n')
}

/** Types a word, and waits until its completions would take a key. */
async function typeUntilCompleted(page: Page, text: string): Promise<void> {
  await page.keyboard.type(text)
  await page.locator('.cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)').waitFor()
  // CodeMirror ignores keys in a list's first 75 ms.
  await page.waitForTimeout(200)
}

async function download(page: Page, format: string): Promise<string> {
  const [file] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: `Download ${format}` }).click(),
  ])
  return await file.path()
}

describe.runIf(hasBrowser)('the SQL view', () => {
  test('shows typed rows with all digits, and markup as text', async () => {
    const page = await run(`select 9223372036854775807 as "${MARKUP}", '${MARKUP}' as t, null::int as n`)
    await sees(page, '1 row in')
    expect(await page.getByRole('gridcell').allTextContents()).toEqual([
      '9223372036854775807',
      MARKUP,
      'NULL',
    ])
    await page.getByRole('columnheader', { name: `${MARKUP} BIGINT` }).waitFor()
    expect(await page.locator('img').count()).toBe(0)
  })

  test('is loaded lazily, and a link with a query does not run the query', async () => {
    const page = await ui.open('jobs')
    const asked: string[] = []
    page.on('request', request => asked.push(request.url()))
    await page.reload()
    await sees(page, 'seen by')
    expect(asked.filter(url => /codemirror|sql-view/.test(url))).toEqual([])
    const jobs = (await ui.mesh.jobs()).length
    await page.goto(ui.url + linkWith('create table linked (n int)'))
    await sees(page, 'create table linked')
    await page.getByText('Loading').waitFor({ state: 'detached' })
    expect(asked.filter(url => url.includes('/api/v1/sql'))).toEqual([])
    expect(await ui.mesh.jobs()).toHaveLength(jobs)
  })

  test('lists tables, completes columns by keyboard, and does not repeat writes for a download', async () => {
    const page = await run('create table sales (amount int); insert into sales values (7); from sales')
    await page.getByRole('button', { name: 'amount' }).waitFor()
    expect(await readFile(await download(page, 'CSV'), 'utf8')).toBe('\ufeffamount\n7\n')
    const { buffer: file } = new Uint8Array(await readFile(await download(page, 'Parquet')))
    expect(await parquetReadObjects({ file })).toEqual([{ amount: 7 }])
    await tabTo(page, editorOf(page))
    await page.keyboard.press('Control+End')
    await page.keyboard.type(' where amo')
    // CodeMirror ignores Tab while it refreshes a list, and in the list's first 75 ms.
    await page
      .locator('.cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)')
      .getByRole('option', { name: /amo ?unt.*INTEGER/ })
      .getByText('amo', { exact: true })
      .waitFor()
    await page.waitForTimeout(100)
    await page.keyboard.press('Tab')
    await sees(page, 'from sales where amount')
    await page.keyboard.press('Control+a')
    await page.keyboard.type('select amount + 35 as n from sales ')
    await page.keyboard.press('Control+Enter')
    await page.getByRole('gridcell', { name: '42' }).waitFor()
    await tabTo(page, page.getByRole('grid'))
    await page.keyboard.press('ArrowDown')
    await sees(page, 'Row 1 · n · INTEGER')
    await expectAccessible(page, 'sql')
  })

  test('runs only the selected text, and escapes formulas in the CSV download', async () => {
    const page = await ui.open(
      linkWith("select nope;\nselect '=1+1' as t, -2 as n, 'Zürich' as city, 19.99::float as f"),
    )
    await editorOf(page).press('Control+End')
    await page.keyboard.press('Shift+Home')
    await page.keyboard.press('Control+Enter')
    await page.getByRole('gridcell', { name: '=1+1' }).waitFor()
    await page.getByRole('gridcell', { name: '19.99', exact: true }).waitFor()
    const bytes = await readFile(await download(page, 'CSV'))
    expect(bytes.toString('hex', 0, 3)).toBe('efbbbf')
    expect(bytes.toString('utf8', 3)).toBe("t,n,city,f\n'=1+1,-2,Zürich,19.99\n")
  })

  test('Enter begins a line unless a completion was chosen, and clicks on columns make a list', async () => {
    await ui.mesh.execute('create table flights (origin text, delay int, note text)')
    const page = await ui.open('sql')
    await page.getByRole('button', { name: 'origin' }).waitFor()
    await editorOf(page).focus()
    for (const line of ['select origin, delay', 'as n', 'from flights']) {
      await typeUntilCompleted(page, line)
      await page.keyboard.press('Enter')
    }
    await typeUntilCompleted(page, 'order by dela')
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Enter')
    expect(await textIn(page)).toBe('select origin, delay\nas n\nfrom flights\norder by delay')

    await page.keyboard.press('Control+a')
    await page.keyboard.type('select')
    for (const name of ['origin', 'delay', 'from flights'])
      await page.getByRole('button', { name, exact: true }).click()
    expect(await textIn(page)).toBe('select origin, delay from flights')
  })

  test('keeps a draft through reloads, and a link replaces it until undo', async () => {
    const page = await ui.open(linkWith('select 1'))
    await editorOf(page).press('End')
    await page.keyboard.type('23')
    await page.reload()
    await sees(page, 'select 123')

    const long = `select 123 + len('${','.repeat(7_000)}')`
    await editorOf(page).press('Control+a')
    await page.keyboard.insertText(long)
    await page.reload()
    await page.getByRole('link', { name: 'Jobs', exact: true }).click()
    await page.reload()
    await page.getByRole('link', { name: 'SQL', exact: true }).click()
    await editorOf(page).press('Control+Enter')
    await page.getByRole('gridcell', { name: '7123' }).waitFor()

    await page.goto(ui.url + linkWith('select 4'))
    await sees(page, 'select 4')
    await editorOf(page).press('Control+z')
    await sees(page, 'select 123 + len')
  })

  test('says which statements of a failed script took effect', async () => {
    const page = await run('create table once (n int); insert into once values (2); select cont(*) from once')
    await page.getByRole('alert').getByText('statement 2: inserted 1 row into once').waitFor()
    await expectAccessible(page, 'sql-script')
  })

  test('says which statements of a cancelled script took effect', async () => {
    const page = await ui.open('sql')
    await editorOf(page).focus()
    await page.keyboard.type(
      `create table halted (n int); insert into halted values (2); ${ENDLESS}; drop table halted `,
    )
    await page.keyboard.press('Control+Enter')
    await waitFor('the third statement', async () =>
      (await ui.mesh.jobs()).some(({ query, status }) => query?.text === ENDLESS && status === 'running'),
    )
    await page.getByRole('button', { name: 'Cancel' }).click()
    await sees(page, 'Cancelled after')
    expect(await page.getByRole('alert').allTextContents()).toEqual([
      expect.stringMatching(/statement 1: created .*\n.*statement 2: inserted 1 row into halted.*$/),
    ])
    await expectAccessible(page, 'sql-cancelled')
    expect(await ui.mesh.sql('from halted').collect()).toEqual([{ n: 2 }])
  })

  test('says that the writes of a script took effect if it is cancelled while its rows arrive', async () => {
    const page = await ui.open(
      linkWith("create table streamed as select 1 as n; select i, repeat('x', 600) from range(100000) t(i)"),
    )
    await editorOf(page).waitFor()
    // The 60 MB would take a minute.
    const devTools = await page.context().newCDPSession(page)
    const slow = { offline: false, latency: 0, downloadThroughput: 1e6, uploadThroughput: -1 }
    await devTools.send('Network.enable')
    await devTools.send('Network.emulateNetworkConditions', slow)
    await editorOf(page).press('Control+Enter')
    await sees(page, /[1-9][\d,]* rows so far/)
    await page.getByRole('button', { name: 'Cancel' }).click()
    await sees(page, 'Cancelled after')
    expect(await page.getByRole('alert').textContent()).toContain('All statements before the last')
  })

  test('runs the whole text if only whitespace is selected', async () => {
    const page = await ui.open('sql')
    await editorOf(page).focus()
    await page.keyboard.type('select 6 * 7 as n ')
    for (const key of ['Shift+ArrowLeft', 'Control+Enter']) await page.keyboard.press(key)
    await page.getByRole('gridcell', { name: '42' }).waitFor()
  })

  test("names the editor's line for an error in a selection, and underlines a relative path", async () => {
    const page = await ui.open(linkWith("select 1;\n\nselect nope;\nselect * from 'sales.csv'"))
    await editorOf(page).press('Control+End')
    for (const key of ['Shift+Home', 'Control+Enter']) await page.keyboard.press(key)
    await sees(page, 'it must be absolute')
    expect(await page.locator('.cm-fault').textContent()).toBe("'sales.csv'")
    for (const key of ['Home', 'ArrowUp', 'Shift+End', 'Control+Enter']) await page.keyboard.press(key)
    await sees(page, 'line 3: select nope')
    expect(await page.locator('.cm-fault').textContent()).toBe('nope')
  })

  test('reports a failed and a cancelled download, and keeps the result', async () => {
    const page = await run('select to_microseconds(1500) as wait')
    const saved: unknown[] = []
    page.on('download', file => saved.push(file))
    await page.getByRole('button', { name: 'Download Parquet' }).click()
    await sees(page, 'The Parquet download failed')
    await sees(page, 'an interval with microseconds')
    expect(await page.getByText('The query failed').count()).toBe(0)
    await expectAccessible(page, 'sql-download')
    // The request stays open until it is cancelled.
    await page.route('**/api/v1/sql', () => {})
    await page.getByRole('button', { name: 'Download CSV' }).click()
    await page.getByRole('button', { name: 'Cancel' }).click()
    await sees(page, 'The CSV download was cancelled')
    await page.getByRole('gridcell', { name: '00:00:00.0015' }).waitFor()
    expect(saved).toEqual([])
  })

  test('draws a result of three columns, with markup as text', async () => {
    const page = await run(
      `select '<b>shop</b> ' || i as "${MARKUP}", kind, (i + 1) * len(kind) as total
      from range(4) t(i), unnest(['<i>web</i>', 'store']) k(kind) order by all`,
    )
    await page.getByRole('button', { name: 'Chart' }).press('Enter')
    const chart = page.getByRole('img', { name: `Chart of total by ${MARKUP}` })
    await chart.waitFor()
    expect(await chart.locator('text').allTextContents()).toEqual(
      expect.arrayContaining([MARKUP, '<b>shop</b> 3', '● <i>web</i>']),
    )
    expect(await chart.locator('img, b, i').count()).toBe(0)
    const heights = await chart
      .locator('g rect')
      .evaluateAll(bars => bars.map(bar => Number(bar.getAttribute('height'))))
    expect(heights.map(height => Math.round((10 * height) / heights[0]!))).toEqual([
      10, 20, 30, 40, 5, 10, 15, 20,
    ])
    await expectAccessible(page, 'sql-chart')
    await page.getByRole('button', { name: 'Line' }).press('Enter')
    await chart.locator('circle').nth(7).waitFor()

    await editorOf(page).press('Control+a')
    await page.keyboard.type(
      "select timestamptz '2026-01-01' + to_days(i::int) as t, i * i from range(9) r(i) ",
    )
    await page.keyboard.press('Control+Enter')
    await page.getByRole('img', { name: /by t$/ }).locator('circle').nth(8).waitFor()
    await sees(page, /^2026-01-0\d$/)
    await page.getByRole('button', { name: 'Chart' }).press('Enter')
    await page.getByRole('gridcell', { name: '64', exact: true }).waitFor()
  })

  test('tells an anonymous reader that it needs the token', async () => {
    await using server = await ui.serve({ open: 'read' })
    const page = await ui.open('jobs')
    await page.context().clearCookies()
    await page.goto(`${server.url}sql`)
    await sees(page, 'SQL needs the access token.')
    await page.goto('about:blank')
  })

  test('highlights the position of an error', async () => {
    const page = await run("select '😀';\nselect nope from range(1)")
    await page.getByRole('alert').waitFor()
    expect(await page.locator('.cm-fault').textContent()).toBe('nope')
    await expectAccessible(page, 'sql-error')
  })

  test('shows progress, keeps the query running during navigation, and cancels it', async () => {
    const page = await run(ENDLESS)
    await sees(page, /\d+ of \d+ task/)
    await page.getByRole('link', { name: 'Plan and tasks' }).click()
    await editorOf(page).waitFor({ state: 'detached' })
    await page.goBack()
    await page.getByRole('progressbar', { name: 'Progress' }).waitFor()
    await expectAccessible(page, 'sql-running')
    await page.getByRole('button', { name: 'Cancel' }).click()
    await sees(page, 'Cancelled after')
    await waitFor('the end of the job', async () =>
      (await ui.mesh.jobs()).every(({ status }) => status !== 'running'),
    )
  })

  test('scrolls to the last of a million rows with few DOM elements', async () => {
    const page = await run('from range(1000000) t(i) order by i')
    await sees(page, '1,000,000 rows in')
    await page.getByRole('grid').press('Control+End')
    await page.getByRole('gridcell', { name: '999999' }).waitFor()
    await page.locator('.grid').evaluate(box => box.scrollTo(0, 0))
    await page.getByRole('gridcell', { name: '0', exact: true }).waitFor()
    expect(await page.locator('main *').count()).toBeLessThan(500)
  })
})
