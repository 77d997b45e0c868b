import axe from 'axe-core'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, expect, onTestFinished } from 'vitest'
import { findChromium, launchChromium } from '../../scripts/chromium.ts'

/** Contributors without a browser skip its tests. In CI they run, and fail for want of one. */
export const hasBrowser = findChromium() !== undefined || process.env['CI'] !== undefined

/**
 * One browser for all tests of a file, and a fresh tab without cookies for each call. A test fails when its page throws, opens a
 * dialog, breaks its policy, or asks anything of a host that is not this one.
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
      request => /^http:\/\/(?:127\.|localhost:)/.test(request.url()) || faults.push(request.url()),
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

/** Waits until a text is to be seen. */
export async function sees(page: Page, text: string | RegExp): Promise<void> {
  await page.getByText(text).filter({ visible: true }).first().waitFor()
}

/** What axe-core finds, in light and dark. */
export async function barriersOf(page: Page): Promise<string[]> {
  await page.evaluate(axe.source)
  const found: string[] = []
  for (const [colorScheme, only] of [
    ['light', {}],
    ['dark', { runOnly: ['color-contrast'] }],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    const options = JSON.stringify({ ...only, preload: false, resultTypes: ['violations'] })
    const violations = await page.evaluate<axe.Result[]>(
      `axe.run(${options}).then(result => result.violations)`,
    )
    found.push(...violations.map(({ id, nodes }) => `${colorScheme}, ${id}: ${nodes[0]?.html}`))
  }
  return found
}

export async function expectToFitAllWindows(page: Page): Promise<void> {
  for (const width of [320, 390, 820, 2_560, 1_280]) {
    await page.setViewportSize({ width, height: 900 })
    await expect
      .poll(() => page.evaluate('document.documentElement.scrollWidth'), {
        timeout: 20_000,
        message: `${page.url()} at ${width}`,
      })
      .toBeLessThanOrEqual(width)
  }
}
