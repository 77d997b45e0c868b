import { readFile } from 'node:fs/promises'
import { parquetReadObjects } from 'hyparquet'
import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { expectAccessible, hasBrowser, MARKUP, sees, tabTo } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'
import { waitFor } from '../../support/wait-for.ts'

const ui = useWebUi()

const editorOf = (page: Page) => page.getByRole('textbox', { name: 'SQL' })
const linkWith = (q: string): string => `sql?${new URLSearchParams({ q }).toString()}`

async function run(sql: string): Promise<Page> {
  const page = await ui.open(linkWith(sql))
  await editorOf(page).press('Control+Enter')
  return page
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
    expect(asked.filter(url => url.endsWith('/api/v1/sql'))).toEqual([])
    expect(await ui.mesh.jobs()).toHaveLength(jobs)
  })

  test('lists tables, completes columns by keyboard, and does not repeat writes for a download', async () => {
    const page = await run('create table sales (amount int); insert into sales values (7); from sales')
    await page.getByRole('button', { name: 'amount' }).waitFor()
    expect(await readFile(await download(page, 'CSV'), 'utf8')).toBe('amount\n7\n')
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
    const page = await ui.open(linkWith("select nope;\nselect '=1+1' as t, -2 as n"))
    await editorOf(page).press('Control+End')
    await page.keyboard.press('Shift+Home')
    await page.keyboard.press('Control+Enter')
    await page.getByRole('gridcell', { name: '=1+1' }).waitFor()
    expect(await readFile(await download(page, 'CSV'), 'utf8')).toBe("t,n\n'=1+1,-2\n")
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
    const page = await run('select sum(hash(i)) from range(1000000000000) t(i)')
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
