import { join } from 'node:path'
import axe from 'axe-core'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { afterAll, expect, onTestFinished } from 'vitest'
import { findChromium, launchChromium } from '../../../scripts/chromium.ts'
import { requiresTools } from '../ci-tools.ts'
import { hasManySeeds } from '../seeds.ts'

export const hasBrowser = requiresTools || findChromium() !== undefined

/**
 * One browser for all tests of a file, and a fresh tab without cookies for each call. A test fails if its page throws,
 * opens a dialog, violates the Content Security Policy, or sends a request to a host other than loopback.
 */
export function useBrowser(): (address: string, options?: BrowserContextOptions) => Promise<Page> {
  let browser: Promise<Browser> | undefined
  if (!hasBrowser)
    console.warn('the tests of the page are skipped: no chromium is on the PATH, and CHROME_PATH is not set')
  afterAll(async () => await (await browser)?.close())
  return async (address, options) => {
    const page = await (await (browser ??= launchChromium())).newPage(options)
    const faults: string[] = []
    page.setDefaultTimeout(90_000)
    page.on('pageerror', error => faults.push(error.stack ?? error.message))
    page.on('dialog', dialog => faults.push(`a dialog: ${dialog.message()}`))
    page.on('console', said => /Content.Security.Policy/i.test(said.text()) && faults.push(said.text()))
    page.on(
      'request',
      request =>
        /^(?:blob:)?http:\/\/(?:127\.|localhost:|\[::1\]:)/.test(request.url()) || faults.push(request.url()),
    )
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') console.log(page.url(), await page.locator('body').innerText())
      await page.close()
      expect(faults).toEqual([])
    })
    await page.goto(address)
    return page
  }
}

/** Waits until the text is visible. */
export async function sees(page: Page, text: string | RegExp): Promise<void> {
  await page.getByText(text).filter({ visible: true }).first().waitFor()
}

/** The texts of a table's column, from its body. */
export async function cellsOf(table: Locator, heading: string): Promise<string[]> {
  await table.waitFor()
  const at = (await table.locator('thead th').allTextContents()).indexOf(heading)
  return await table.locator(`tbody tr > :nth-child(${at + 1})`).allTextContents()
}

/** An HTML injection payload for names, cells and output. `useBrowser` fails the test if it is not escaped. */
export const MARKUP = '<img src=x onerror=alert(1)>'

/** More than the number of controls in any view. */
const TABS_MAX = 1_000

/** Presses Tab until the element has the focus. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor()
  for (let tabs = 0; !(await target.evaluate(element => element.matches(':focus'))); tabs++) {
    if (tabs === TABS_MAX) throw new Error(`Tab does not reach ${String(target)}`)
    await page.keyboard.press('Tab')
  }
}

/**
 * Checks the page at widths of 390 and 1,400 pixels, in light and dark mode: axe-core must find no violations, and the
 * page must not scroll horizontally. With `SHOAL_SCREENSHOTS=FOLDER`, saves the four screenshots there.
 */
export async function expectAccessible(page: Page, name: string): Promise<void> {
  const folder = process.env['SHOAL_SCREENSHOTS']
  await page.evaluate(axe.source)
  for (const width of [390, 1_400]) {
    await expectToFit(page, width)
    for (const [colorScheme, only] of [
      ['dark', { runOnly: ['color-contrast'] }],
      ['light', {}],
    ] as const) {
      // Colours hardly depend on the width.
      if (colorScheme === 'dark' && width === 390 && !hasManySeeds) continue
      await page.emulateMedia({ colorScheme })
      const label = `${name.replaceAll(/\W+/g, '-')}-${width}-${colorScheme}`
      if (folder !== undefined) await page.screenshot({ path: join(folder, `${label}.png`), fullPage: true })
      const options = JSON.stringify({ ...only, preload: false, resultTypes: ['violations'] })
      const violations = await page.evaluate<axe.Result[]>(
        `axe.run(${options}).then(result => result.violations)`,
      )
      expect
        .soft(
          violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
          label,
        )
        .toEqual([])
    }
  }
}

export async function expectToFitAllWindows(page: Page): Promise<void> {
  for (const width of [320, 390, 820, 2_560, 1_280]) await expectToFit(page, width)
}

async function expectToFit(page: Page, width: number): Promise<void> {
  await page.setViewportSize({ width, height: 900 })
  await expect
    .poll(() => page.evaluate('document.documentElement.scrollWidth'), {
      timeout: 20_000,
      message: `${page.url()} at ${width}`,
    })
    .toBeLessThanOrEqual(width)
}
