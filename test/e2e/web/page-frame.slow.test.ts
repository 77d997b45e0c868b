import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { expectAccessible, hasBrowser, MARKUP, sees, tabTo } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

/**
 * Opens the page's dialog with a `run` that sends a real request: it creates the folder named in the field. `held` delays it, `runs`
 * counts its calls, and `outcome` is what the dialog resolves with.
 */
const OPEN_DIALOG = `(async () => {
  const { openDialog } = await import('/page/web/page/parts/dialog.ts')
  const { send } = await import('/page/web/page/data/api-client.ts')
  Object.assign(window, { runs: 0, held: Promise.withResolvers() })
  window.outcome = openDialog({
    title: 'New folder',
    field: { label: 'Name', value: 'untitled' },
    action: 'Create',
    dismiss: 'Cancel',
    run: async name => {
      runs++
      await held.promise
      await send('PUT', '/webhdfs/v1/' + encodeURIComponent(name) + '?op=MKDIRS')
    },
  })
})()`

describe.runIf(hasBrowser)('the frame of the web UI', () => {
  const ui = useWebUi()

  async function withDialog(): Promise<Page> {
    const page = await ui.open('')
    await page.getByRole('link', { name: 'Jobs', exact: true }).click()
    await sees(page, 'seen by')
    await tabTo(page, page.getByRole('button', { name: 'Explain' }))
    await page.evaluate(OPEN_DIALOG)
    return page
  }

  test('a dialog shows an error as text, keeps its input, and submits once for two presses of Enter', async () => {
    await ui.mesh.fs.put(`/${MARKUP}`, 'a file\n')
    const page = await withDialog()
    await page.keyboard.type(MARKUP)
    await page.keyboard.press('Enter')
    await page.keyboard.press('Enter')
    await page.evaluate('held.resolve()')
    await page.getByRole('dialog').getByRole('alert').getByText(MARKUP).waitFor()
    expect(await page.evaluate('runs')).toBe(1)
    const field = page.getByRole('textbox', { name: 'Name' })
    expect(await field.inputValue()).toBe(MARKUP)
    await expectAccessible(page, 'dialog')

    await field.fill('made')
    await page.keyboard.press('Enter')
    expect(await page.evaluate('outcome')).toBe(true)
    expect(await page.locator('dialog').count()).toBe(0)
    expect(await ui.mesh.fs.stat('/made')).toMatchObject({ type: 'directory' })
  })

  test('Escape closes a dialog and returns the focus, and Back closes it too', async () => {
    const page = await withDialog()
    await page.keyboard.press('Escape')
    expect(await page.evaluate('outcome')).toBe(false)
    expect(await page.locator(':focus').textContent()).toBe('Explain')
    await page.evaluate(OPEN_DIALOG)
    await page.goBack()
    expect(await page.evaluate('outcome')).toBe(false)
    expect(await page.evaluate('runs')).toBe(0)
  })

  test('a dialog that is closed while its request is pending reopens if the request fails', async () => {
    await ui.mesh.fs.put('/untitled', 'a file\n')
    const page = await withDialog()
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click()
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
    await page.evaluate('held.resolve()')
    await page.getByRole('dialog').getByRole('alert').getByText('/untitled').waitFor()
  })

  test('a long query text scrolls inside its box', async () => {
    await ui.mesh.sql(`select${'\n'.repeat(60)}1`).collect()
    const page = await ui.open('jobs')
    await page.locator('a.query').click()
    await page.getByRole('link', { name: 'Open in SQL' }).waitFor()
    const scrolled = await page.locator('.query-text').evaluate(box => {
      box.scrollTo(0, 100)
      return box.scrollTop
    })
    expect(scrolled).toBe(100)
  })

  test('the read-only label is shown to an anonymous reader, and not with the full token', async () => {
    await using forAll = await ui.serve({ open: 'read' })
    const page = await ui.open('')
    await sees(page, 'seen by')
    expect(await page.getByText('read-only', { exact: true }).count()).toBe(0)
    await page.context().clearCookies()
    await page.goto(forAll.url)
    await page.getByText('read-only', { exact: true }).waitFor()
    await expectAccessible(page, 'read-only')
  })

  test('a read token gets the editor, but no controls that change files', async () => {
    const page = await ui.open('files')
    await page
      .getByRole('button', { name: /upload/i })
      .first()
      .waitFor()
    await page.goto(ui.address('files', undefined, { scope: 'read' }))
    await page.getByText('read-only', { exact: true }).waitFor()
    expect(await page.getByRole('button', { name: /upload/i, disabled: false }).count()).toBe(0)
    await page.getByRole('link', { name: 'SQL', exact: true }).click()
    await page.getByRole('button', { name: /^Run/ }).waitFor()
  })
})
