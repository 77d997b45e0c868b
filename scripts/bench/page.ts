import { randomBytes } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { silentLogger, sleep } from '../../src/base/index.ts'
import { createPeer } from '../../src/index.ts'
import { accessToken } from '../../src/web/access-token.ts'
import { startHttpServer } from '../../src/web/http-server.ts'
import { launchChromium } from '../chromium.ts'
import { Figures, ms } from './figures.ts'

/**
 * What the page costs its peer and the browser: `node scripts/bench/page.ts [FILES]`. The peer runs in this process, so that its
 * main thread can be watched. All times are processor times of one thread, which other load hardly changes.
 */

const TASKS = 10_000
const FILES = Number(process.argv[2] ?? 100_000)
const FILES_AT_ONCE = 50
const FRAMES = 60
const STALL_MS_MAX = 50

const figures = new Figures()
await measure()
figures.print()

async function measure(): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-bench-'))
  await using peer = await createPeer({ dataDirectory: folder.path, name: 'p1', workers: 4 })
  await peer.ready()
  const { mesh, meshId } = peer
  const key = randomBytes(32)
  await using httpServer = await startHttpServer({
    mesh,
    meshId,
    meshKey: () => key,
    addresses: () => [],
    at: { port: 0 },
    log: silentLogger,
    signal: new AbortController().signal,
  })
  await using browser = await launchChromium()
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)
  const spentMs = await meterOf(page)
  const view = async (what: string, path: string, text: string): Promise<void> => {
    const beforeMs = await spentMs()
    const stallMs = await longestStall(async () => {
      await page.evaluate(
        `history.pushState(null, '', '${path}'); dispatchEvent(new PopStateEvent('popstate'))`,
      )
      await page.getByText(text).first().waitFor()
    })
    figures.add({ name: `${what}: the browser loads and draws it`, value: ms((await spentMs()) - beforeMs) })
    figures.add({
      name: `${what}: longest stall of the peer`,
      value: ms(stallMs),
      score: stallMs,
      target: { atMost: STALL_MS_MAX },
    })
  }

  const run = (name: string): Promise<number> => mesh.range(0, TASKS, 1, TASKS).count({ name })
  const aloneMs = await longestStall(() => run('alone'))
  const firstMs = await longestStall(() => page.goto(`${httpServer.url}files?token=${accessToken(key)}`))
  figures.add({ name: 'first visit of a checkout: longest stall of the peer', value: ms(firstMs) })
  await page.getByText('Upload').waitFor()
  await view(`a job of ${TASKS} tasks`, `/jobs/${(await mesh.jobs())[0]!.jobId}`, 'Who did what')

  await page.getByRole('button', { name: 'Replay' }).click()
  const beforeMs = await spentMs()
  await page.evaluate(
    `(async () => { for (let at = 0; at < ${FRAMES}; at++) await new Promise(requestAnimationFrame) })()`,
  )
  const frameMs = ((await spentMs()) - beforeMs) / FRAMES
  figures.add({ name: 'a frame of its replay', value: ms(frameMs), score: frameMs, target: { atMost: 16 } })

  await page.getByRole('link', { name: 'Mesh', exact: true }).click()
  const watchedMs = await longestStall(() =>
    Promise.all([run('watched'), page.getByRole('link', { name: 'watched' }).click()]),
  )
  figures.add({
    name: 'watched while it runs: longest stall of the peer',
    value: ms(watchedMs),
    against: `${ms(aloneMs)} without a page`,
    score: watchedMs,
    target: { atMost: STALL_MS_MAX },
  })

  await mesh.fs.mkdir('/many')
  for (let made = 0; made < FILES; made += FILES_AT_ONCE)
    await Promise.all(
      Array.from({ length: FILES_AT_ONCE }, (_, at) => mesh.fs.touch(`/many/file-${made + at}`)),
    )
  await view(`a folder of ${FILES} empty files`, '/files/many', 'file-0')
}

/** The most that this thread worked between two turns of its timers. */
async function longestStall(work: () => Promise<unknown>): Promise<number> {
  let longestMs = 0
  let before = process.threadCpuUsage()
  using _ = setInterval(() => {
    const { user, system } = process.threadCpuUsage(before)
    longestMs = Math.max(longestMs, (user + system) / 1_000)
    before = process.threadCpuUsage()
  }, 1)
  await work()
  await sleep(10)
  return longestMs
}

/** Returns the time that the main thread of a tab has spent so far on scripts, layout and paint. */
async function meterOf(page: Page): Promise<() => Promise<number>> {
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable', { timeDomain: 'threadTicks' })
  return async () => {
    const { metrics } = await session.send('Performance.getMetrics')
    return 1_000 * metrics.find(({ name }) => name === 'TaskDuration')!.value
  }
}
