import { text as textOf } from 'node:stream/consumers'
import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { tablePath } from '../../../src/sql/sources/catalog/catalog.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { expectAccessible, hasBrowser, MARKUP, sees, tabTo } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'
import { waitFor } from '../../support/wait-for.ts'

const ui = useWebUi()

async function press(page: Page, role: 'button' | 'link', name: string): Promise<void> {
  await tabTo(page, page.getByRole(role, { name, exact: true }))
  await page.keyboard.press('Enter')
}

/** Replaces the text of the dialog's field, and submits. */
async function answer(page: Page, text: string): Promise<void> {
  await page.getByRole('dialog').getByRole('textbox').selectText()
  await page.keyboard.type(text)
  await page.keyboard.press('Enter')
}

async function lists(page: Page, ...names: string[]): Promise<void> {
  // The listing may change before the dialog has its answer.
  await page.locator('dialog').waitFor({ state: 'detached' })
  const cells = page.locator('table.files').getByRole('rowheader')
  await waitFor(names.join(), async () => (await cells.allTextContents()).join() === names.join())
}

describe.runIf(hasBrowser)('the file browser', () => {
  test('previews a table as text, and opens it in the editor without running it', async () => {
    const path = `${uniquePath('sales')}${MARKUP}.tsv`
    const rows = Array.from({ length: 300 }, (_, at) => `${at}\t2026-03-01\t${at * 1.25}\tcell ${MARKUP}\n`)
    await ui.mesh.fs.put(path, `id\tday\tamount\t${MARKUP}\n${rows.join('')}`)
    const page = await ui.open(`files${path}`)
    const grid = page.getByRole('grid')
    await grid.getByRole('columnheader', { name: /day\s*DATE/ }).waitFor()
    await grid.getByText(`cell ${MARKUP}`).first().waitFor()
    await sees(page, 'the first 100 rows and 4 columns')
    await sees(page, String.raw`{ header: true, delimiter: "\t" }`)
    expect(await page.locator('img').count()).toBe(0)
    await expectAccessible(page, 'files preview')
    await press(page, 'link', 'Open in SQL')
    await page.getByRole('textbox').getByText(path).waitFor()
    expect(await ui.mesh.jobs()).toEqual([])
  })

  test('creates, renames, removes and restores entries by keyboard', async () => {
    const folder = uniquePath('changed')
    await ui.mesh.fs.mkdir(folder)
    await ui.mesh.fs.put(`${folder}/a.txt`, 'a')
    const page = await ui.open(`files${folder}`)
    await press(page, 'button', 'New folder')
    await answer(page, 'a/b')
    await sees(page, 'cannot contain a slash')
    await answer(page, 'new')
    await lists(page, 'a.txt', '▸new/')

    await press(page, 'button', 'Rename a.txt')
    await answer(page, 'new')
    await page.getByRole('alert').getByText('exists').waitFor()
    await answer(page, `b ${MARKUP}`)
    await lists(page, `b ${MARKUP}`, '▸new/')
    await expectAccessible(page, 'files listing')

    await press(page, 'button', `Trash b ${MARKUP}`)
    await press(page, 'button', 'Move to trash')
    await lists(page, '▸new/')
    await press(page, 'link', 'the trash')
    await lists(page, `${folder}/b ${MARKUP}`)
    await expectAccessible(page, 'files trash')
    await press(page, 'button', `Restore ${folder}/b ${MARKUP}`)
    await answer(page, `${folder}/c.txt`)
    await sees(page, 'The trash is empty.')

    await press(page, 'link', `${folder}/c.txt`)
    await press(page, 'button', 'Rename')
    await answer(page, 'd.txt')
    await page.getByRole('heading', { name: 'd.txt', level: 1 }).waitFor()
    expect((await ui.mesh.fs.ls(folder)).map(({ name }) => name)).toEqual(['d.txt', 'new'])
  })

  test('previews, renames and removes the folder of a partitioned Delta table', async () => {
    const folder = uniquePath('tables')
    const name = "it's [a] *, 100% #1?+"
    await ui.mesh.execute(`create table parted partitioned by (year) as select 'north' shop, 2025 as year`)
    await ui.mesh.fs.mkdir(`${folder}/other`, { parents: true })
    await ui.mesh.fs.mv(tablePath('parted'), `${folder}/sales`)
    const page = await ui.open(`files${folder}/sales`)
    await page.getByRole('grid').getByText('2025').waitFor()
    await expectAccessible(page, 'files delta')
    for (const to of [name, '*']) {
      await press(page, 'button', 'Rename folder')
      await answer(page, to)
      await page.getByRole('heading', { name: to, exact: true, level: 1 }).waitFor()
      await page.getByRole('grid').getByText('north').waitFor()
    }
    await press(page, 'button', 'Move folder to trash')
    await press(page, 'button', 'Move to trash')
    await lists(page, '▸other/')

    await press(page, 'button', 'Trash other')
    await ui.mesh.fs.rm(`${folder}/other`)
    await press(page, 'button', 'Move to trash')
    await page.getByRole('alert').getByText('no longer exists').waitFor()
    await ui.mesh.fs.expunge()
  })

  test('moves a replaced file to the trash, where its page restores it', async () => {
    const folder = uniquePath('replaced')
    const path = `${folder}/a.csv`
    await ui.mesh.fs.put(path, 'old\n', { parents: true })
    await ui.mesh.fs.setAttributes(path, { modifiedMs: Date.UTC(2026, 2, 1, 12) })
    const page = await ui.open(`files${folder}`, { timezoneId: 'Asia/Tokyo' })
    await page
      .getByLabel('Upload')
      .setInputFiles({ name: 'a.csv', mimeType: 'text/csv', buffer: Buffer.from('newer\n') })
    await sees(page, /exists already: 4 B, changed 2026-03-01 21:00. Yours: 6 B, changed \d{4}-/)
    await expectAccessible(page, 'files replace')
    await press(page, 'button', 'Replace')
    await sees(page, 'The old file is in the trash.')
    expect(await textOf(ui.mesh.fs.get(path))).toBe('newer\n')
    expect((await ui.mesh.fs.locate(path)).format).toBe('csv')
    await lists(page, 'a.csv')

    await press(page, 'link', 'the trash')
    await lists(page, path)
    const [removal] = await ui.mesh.fs.trash()
    const expiry = new Date(removal!.deletedMs + 86_400_000)
      .toLocaleString('sv', { timeZone: 'Asia/Tokyo' })
      .slice(0, 16)
    await page.getByRole('cell', { name: expiry }).waitFor()
    await press(page, 'link', path)
    await sees(page, `It was ${path}, and is in the trash until ${expiry}.`)
    await expectAccessible(page, 'files in trash')
    await press(page, 'button', 'Restore')
    await answer(page, `${folder}/b.csv`)
    await sees(page, `Restored ${folder}/b.csv.`)
    expect(await textOf(ui.mesh.fs.get(`${folder}/b.csv`))).toBe('old\n')

    await press(page, 'button', 'Move to trash')
    await page.getByRole('dialog').getByRole('button', { name: 'Move to trash' }).press('Enter')
    await sees(page, 'Moved b.csv to the trash.')
    await page.goto(`${ui.url}files`)
    await sees(page, folder.slice(1))
    expect((await ui.mesh.fs.ls('/')).map(({ name }) => name)).toContain('.sessions')
    expect(await page.getByText('.sessions').count()).toBe(0)
    await ui.mesh.fs.expunge()
  })

  test('asks again if the file has changed since the prompt, or during the upload', async () => {
    const folder = uniquePath('contested')
    const path = `${folder}/a.csv`
    await ui.mesh.fs.put(path, 'old\n', { parents: true })
    const page = await ui.open(`files${folder}`)
    await page
      .getByLabel('Upload')
      .setInputFiles({ name: 'a.csv', mimeType: 'text/csv', buffer: Buffer.from('mine\n') })
    await sees(page, 'exists already: 4 B')
    await ui.mesh.fs.put(path, 'theirs\n', { overwrite: true })
    await press(page, 'button', 'Replace')
    await sees(page, /has changed meanwhile: 7 B|is stored/)
    expect(await textOf(ui.mesh.fs.get(path))).toBe('theirs\n')

    await page.route(
      /op=CREATE/,
      async route => {
        await ui.mesh.fs.append(path, '2\n')
        await route.continue()
      },
      { times: 1 },
    )
    await press(page, 'button', 'Replace')
    await sees(page, /has changed meanwhile: 9 B|is stored/)
    expect(await textOf(ui.mesh.fs.get(path))).toBe('theirs\n2\n')
    await press(page, 'button', 'Replace')
    await sees(page, 'The old file is in the trash.')
    expect(await textOf(ui.mesh.fs.get(path))).toBe('mine\n')
    await ui.mesh.fs.expunge()
  })

  test('refuses every change inside a table', async () => {
    await ui.mesh.execute('create table kept as select 7 as n')
    const before = await ui.mesh.fs.ls(tablePath('kept'))
    const page = await ui.open(`files${tablePath('kept')}`)
    const dialog = page.getByRole('dialog')
    for (const { name } of before)
      for (const action of ['Trash', 'Rename']) {
        await press(page, 'button', `${action} ${name}`)
        await dialog.getByText('DROP TABLE').waitFor()
        expect(await dialog.getByRole('button').allTextContents()).toEqual(['Close'])
        await page.keyboard.press('Enter')
        await dialog.waitFor({ state: 'detached' })
      }
    await page
      .getByLabel('Upload')
      .setInputFiles({ name: 'a.parquet', mimeType: 'text/plain', buffer: Buffer.from('a') })
    await sees(page, /failed: .* is inside the Delta table/)
    await press(page, 'button', 'New folder')
    await answer(page, 'new')
    await dialog.getByText('DROP TABLE').waitFor()
    await expectAccessible(page, 'files refusal')

    const stray = uniquePath('stray')
    await ui.mesh.fs.put(stray, '{}')
    await ui.mesh.fs.rm(stray)
    await page.goto(`${ui.url}files/.trash`)
    await press(page, 'button', `Restore ${stray}`)
    await answer(page, `${tablePath('kept')}/stray.parquet`)
    await sees(page, /DROP TABLE|Restored/)
    await ui.mesh.fs.expunge()
    expect(await ui.mesh.fs.ls(tablePath('kept'))).toEqual(before)
  })

  test('sorts and filters, and keeps both in the URL', async () => {
    const folder = uniquePath('sorted')
    await ui.mesh.fs.mkdir(folder)
    for (const name of ['ab', 'abc', 'x']) await ui.mesh.fs.put(`${folder}/${name}`, name)
    const page = await ui.open(`files${folder}`)
    await press(page, 'button', 'Size')
    await lists(page, 'abc', 'ab', 'x')
    await page.getByRole('searchbox').focus()
    await page.keyboard.type('B')
    await lists(page, 'abc', 'ab')
    await page.keyboard.type('c')
    await lists(page, 'abc')
    await page.keyboard.press('Backspace')
    await page.keyboard.press('Enter')
    await page.reload()
    await lists(page, 'abc', 'ab')
    expect(await page.locator('[aria-sort=descending]').textContent()).toContain('Size')
  })

  test('hides the controls that change files from anonymous readers and inside the trash', async () => {
    const path = `${uniquePath('public')}.csv`
    await ui.mesh.fs.put(path, 'a,b\nfirst,2\n')
    const page = await ui.open('files')
    const changes = page.getByRole('button', { name: /rename|trash|new folder/i })
    await changes.first().waitFor()
    await using forAll = await ui.serve({ open: 'read' })
    await page.context().clearCookies()
    await page.goto(`${forAll.url}files${path}`)
    await sees(page, 'A preview needs the access token.')
    await sees(page, 'first,2')
    expect(await changes.count()).toBe(0)

    const { trash } = await ui.mesh.fs.rm(path)
    await page.goto(ui.address(`files${trash}`))
    await page.getByRole('grid').waitFor()
    expect(await changes.count()).toBe(0)
    await ui.mesh.fs.expunge()
  })
})
