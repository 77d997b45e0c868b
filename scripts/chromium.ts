import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Browser } from 'playwright-core'

const NAMES = ['chromium', 'chromium-browser', 'google-chrome']

/** The browser of this machine: `CHROME_PATH`, or one on the PATH. */
export function findChromium(): string | undefined {
  const { CHROME_PATH = '', PATH = '' } = process.env
  if (CHROME_PATH !== '') return CHROME_PATH
  return PATH.split(delimiter)
    .flatMap(folder => NAMES.map(name => join(folder, name)))
    .find(path => existsSync(path))
}

/** Without a window, and without calls to its maker. */
export async function launchChromium(): Promise<Browser> {
  const executablePath = findChromium()
  if (executablePath === undefined)
    throw new Error('there is no Chromium on the PATH: install it, or name one in CHROME_PATH')
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
  ]
  // It takes a second to load, which those should not pay who only ask whether there is a browser.
  const { chromium } = await import('playwright-core')
  return await chromium.launch({ executablePath, args })
}
