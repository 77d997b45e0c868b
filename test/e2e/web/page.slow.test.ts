import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/index.ts'
import { PAGE } from '../../../src/web/api/config.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { startHttpServer, type HttpServer, type HttpServerOptions } from '../../../src/web/http-server.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { largeMesh } from '../../support/web/large-mesh.ts'
import { uniquePath } from '../../support/unique-path.ts'
import {
  expectAccessible,
  expectToFitAllWindows,
  hasBrowser,
  MARKUP,
  sees,
  tabTo,
  useBrowser,
} from '../../support/web/use-browser.ts'
import { waitFor } from '../../support/wait-for.ts'

const KEY = randomBytes(32)
const TOKEN = accessToken(KEY)
const open = useBrowser()
let cluster: InProcessMesh
let mesh: Mesh
let httpServer: HttpServer

beforeAll(async () => {
  cluster = await InProcessMesh.start(2, { workers: 2 })
  mesh = cluster.peers[0]!.mesh
  httpServer = await httpServerOf({})
})

afterAll(async () => {
  await httpServer[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

async function httpServerOf(options: Partial<HttpServerOptions>): Promise<HttpServer> {
  const { signal } = new AbortController()
  return await startHttpServer({
    mesh,
    meshId: 'page',
    meshKey: () => KEY,
    addresses: () => [],
    at: { port: 0 },
    log: silentLogger,
    signal,
    ...options,
  })
}

function address(path: string, { url } = httpServer): string {
  return `${url}${path}${path.includes('?') ? '&' : '?'}token=${TOKEN}`
}

async function api(path: string) {
  return JSON.parse(await (await fetch(address(`api/v1/${path}`))).text())
}

/** The data of server-sent events by name, up to the first of the name `last`. */
async function live(url: string, last: string, headers = {}) {
  let text = ''
  for await (const chunk of (await fetch(url, { headers })).body!.pipeThrough(new TextDecoderStream()))
    if ((text += chunk).includes(`event: ${last}\n`) && text.endsWith('\n\n')) break
  return (name: string) =>
    [...text.matchAll(new RegExp(`^event: ${name}\n(?:id: .*\n)?data: (.*)`, 'gm'))].map(([, data]) =>
      JSON.parse(data!),
    )
}

async function idOf(name: string): Promise<string> {
  return await waitFor(
    'the end in the list',
    async () => (await mesh.jobs()).find(job => job.name === name && job.status !== 'running')?.jobId,
  )
}

describe('the API', () => {
  test('returns the same partition placement as locate, and the head of a file', async () => {
    const path = uniquePath('placed')
    await mesh.fs.put(path, '€ä€\n'.repeat(20_000), { partitionBytes: 65_536 })
    const { partitions } = await mesh.fs.locate(path)
    const { files } = await api(`placement?path=${path}&path=/nothing`)
    expect(files).toEqual([
      {
        path,
        partitions: 3,
        places: partitions.map(({ slot }) => ({ slot, holders: expect.arrayContaining(['p1']) })),
      },
    ])
    expect(await api(`files/head?path=${path}`)).toEqual({ text: '€ä€\n'.repeat(455) })
  })

  test('returns history samples of every peer, and leader events', async () => {
    await waitFor(
      'samples',
      async () => (await mesh.history()).peers.filter(({ samples }) => samples[0]!.rssBytes > 0).length === 2,
    )
    expect((await api('history')).events).toContainEqual(
      expect.objectContaining({ type: 'leader', leader: (await api('mesh')).leader }),
    )
  })

  test('reports the connectivity between peers', async () => {
    expect((await api('mesh')).connectivity).toMatchObject({ pairs: expect.any(Array), mayBeLost: 0 })
  })

  test('streams each event of a job once, and resumes after Last-Event-ID', async () => {
    const name = uniquePath('streamed')
    await mesh.range(0, 300, 1, 300).count({ name })
    const id = await idOf(name)
    const url = address(`api/v1/live?job=${id}`)
    const streamed = (await live(url, 'job-end'))('job').flat()
    const { events } = await mesh.jobHistory(id)
    expect(events.length).toBeGreaterThan(PAGE.eventsAtOnce)
    expect(streamed).toEqual(events)
    const rest = await live(url, 'job-end', { 'last-event-id': `${events[9]!.term}.${events[9]!.seq}` })
    expect(rest('job').flat()).toEqual(events.slice(10))
    expect(await (await fetch(address(`api/v1/jobs/${id}/events`))).text()).toBe(
      events.map(event => `${JSON.stringify(event)}\n`).join(''),
    )
  })

  test('issues login tickets only to requests with the token', async () => {
    await using forAll = await httpServerOf({ open: 'read' })
    expect((await live(`${forAll.url}api/v1/live`, 'doors'))('doors')[0]).not.toHaveProperty('ticket')
    expect((await live(address('api/v1/live', forAll), 'doors'))('doors')[0]).toHaveProperty('ticket')
  })

  test.each([
    ['api/v1/files?path=/nothing', 404],
    ['api/v1/files?path=%00', 400],
    ['api/v1/files/head?path=/', 400],
    ['api/v1/jobs/no/1/events', 404],
    ['api/v1/jobs/no', 404],
    ['page/web/access-token.ts', 404],
    ['page/..%2Fpackage.json', 404],
  ])('answers %s with %i', async (path, status) => {
    expect((await fetch(address(path))).status).toBe(status)
  })
})

describe.runIf(hasBrowser)('the web UI', () => {
  test('shows the mesh and a job from start to end, and uploads and downloads a file', async () => {
    const page = await open(`${httpServer.url}?token=wrong`)
    await sees(page, 'shoal open')
    await page.goto(address(''))
    await page.locator('.peers').getByRole('rowheader', { name: 'p2' }).waitFor()
    expect(page.url()).toBe(httpServer.url)

    await using job = await gatedJob(mesh, 8)
    await page.getByRole('link', { name: job.name }).click()
    await sees(page, '0 of 10 tasks done')
    await job.letThrough(1)
    await page.locator('[role=progressbar][aria-valuenow="1"]').waitFor()
    await job.finish()
    await sees(page, /done in \d/)
    expect(await page.locator('.stage .count').allTextContents()).toEqual(['8/8', '2/2'])

    const file = {
      name: `${uniquePath('ä 100% #?+').slice(1)}${MARKUP}`,
      mimeType: 'text/html',
      buffer: randomBytes(300_000),
    }
    await page.getByRole('link', { name: 'Files' }).click()
    await page.getByLabel('Upload').setInputFiles(file)
    await page.getByRole('link', { name: file.name }).click()
    await sees(page, 'It is not text.')
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download' }).click(),
    ])
    expect(file.buffer.equals(await readFile(await download.path()))).toBe(true)

    await page.getByLabel('Upload').setInputFiles({ ...file, buffer: Buffer.from(`new ${MARKUP}`) })
    await sees(page, 'exists already')
    expect(file.buffer.equals(await buffer(mesh.fs.get(`/${file.name}`)))).toBe(true)
    await page.getByRole('button', { name: 'Replace' }).click()
    await sees(page, `new ${MARKUP}`)
    expect(await page.locator('img').count()).toBe(0)
  })

  test('shows why a job failed, and every view escapes markup and is accessible and responsive', async () => {
    const path = `${uniquePath('bad')}${MARKUP}`
    await mesh.fs.put(path, `${MARKUP}\n`)
    const failing = mesh.textFile(path).map(line => {
      throw new Error(`cannot take ${line}`)
    })
    await expect(failing.collect({ name: path })).rejects.toThrow('cannot take')
    const id = await idOf(path)
    const page = await open(address(`jobs/${id}`), { reducedMotion: 'reduce' })
    await page.getByRole('heading', { name: `cannot take ${MARKUP}` }).waitFor()
    await sees(page, `It was reading ${path}`)
    await page.getByRole('button', { name: 'Explain' }).click()
    for (const view of [
      `jobs/${id}`,
      '',
      'jobs',
      `files${path}`,
      `how/${id}`,
      `files/no${MARKUP}`,
      `jobs/${MARKUP}`,
    ]) {
      await page.goto(httpServer.url + view)
      await sees(page, MARKUP)
      expect(await page.locator('img').count()).toBe(0)
      await expectAccessible(page, `view ${view}`)
      await expectToFitAllWindows(page)
    }
  })

  test('can be used with the keyboard alone', async () => {
    const name = uniquePath('keys')
    await mesh.fs.put(name, 'a\nb\n')
    await mesh.textFile(name).count({ name })
    const page = await open(address(''))
    const use = async (selector: string, key: string) => {
      await tabTo(page, page.locator(selector).first())
      await page.keyboard.press(key)
    }
    await page.getByRole('option', { name }).waitFor({ state: 'attached' })
    await use('select', 'ArrowDown')
    await use('[aria-label="Next partition"]', 'Enter')
    await sees(page, /partition 0 is on p\d/)
    await use(`a:text("${name}")`, 'Enter')
    await use('[type=range]', 'Home')
    await page.waitForURL(/\?t=0$/)
    expect(await page.getByRole('slider').getAttribute('aria-valuetext')).toMatch(/^0 ms: \d tasks? running/)
    await use('a:text("step by step")', 'Enter')
    await sees(page, 'A hash ring places the data')
    // It plays by itself.
    await sees(page, 'The leader makes a plan')
    await use('[aria-label="The job finishes"]', 'Enter')
    await sees(page, 'its result counts once')
  })

  test('paginates a large folder', async () => {
    const folder = uniquePath('many')
    await Promise.all(
      [1, 2, 3, 4, 5].map(async first => {
        for (let at = 0; at < 41; at++)
          await mesh.fs.mkdir(`${folder}/${first * 100 + at}`, { parents: true })
      }),
    )
    const page = await open(address(`files${folder}`))
    await page.getByRole('link', { name: 'Next' }).click()
    await sees(page, '540/')
    expect(await page.getByRole('rowheader').count()).toBe(5)
    await page.goBack()
    await sees(page, '100/')
    expect(await page.getByRole('rowheader').count()).toBe(200)
  })

  test.each([
    [30, 4],
    [120, 64],
  ])('draws 10,000 tasks on %i peers of %i workers with few DOM elements', async (peers, workers) => {
    await using large = await httpServerOf({ mesh: await largeMesh(mesh, peers, workers) })
    const page = await open(address('', large))
    await page.getByRole('rowheader', { name: new RegExp(`worker-${peers - 1}.* gone`) }).waitFor()
    expect(await page.locator('.peers tbody tr').count()).toBe(20)
    await page.getByRole('button', { name: 'show all' }).click()
    await expect.poll(() => page.locator('.peers tbody tr').count(), { timeout: 20_000 }).toBe(peers)
    await page.locator('.peers').getByTitle(MARKUP).waitFor()
    await sees(page, 'Peers report 25 slow pairs.')
    expect(await page.locator('.poor-links li').count()).toBe(20)
    await expectToFitAllWindows(page)
    await page.getByRole('link', { name: 'made up' }).click()
    await sees(page, `10,000 tasks in two stages on ${peers} peers.`)
    expect(await page.locator('main *').count()).toBeLessThan(2_500)
    await expectToFitAllWindows(page)
  })

  test('notes that only some peers have a zone, without asking for attention', async () => {
    const report = await mesh.report()
    report.status.members[0]!.zone = 'west'
    await using zoned = await httpServerOf({
      mesh: Object.assign(Object.create(mesh), { report: async () => report }),
    })
    const page = await open(address('', zoned))
    await sees(page, 'Note: only some peers have a zone')
    expect(await page.getByText('needs attention').count()).toBe(0)
    await expectAccessible(page, 'mesh with a note')
  })

  test('fails over to a peer on another host, and suggests shoal open when no peer is left', async () => {
    const other = cluster.peers[1]!
    const first = await httpServerOf({})
    const second = await httpServerOf({ mesh: other.mesh })
    onTestFinished(
      async () =>
        void (await Promise.all([first, second].map(async each => await each[Symbol.asyncDispose]()))),
    )
    cluster.peers[0]!.tellHttp(first.url)
    // To a browser this is another site, which has none of the first one's cookies.
    const there = second.url.replace('127.0.0.1', 'localhost')
    other.tellHttp(there)
    const page = await open(address('files?after=a', first))
    await sees(page, 'Upload')
    await page.getByRole('button', { name: 'Colours' }).click()
    await first[Symbol.asyncDispose]()
    await sees(page, 'p1 did not answer this browser. You are at p2 now.')
    expect(page.url()).toBe(`${there}files?after=a`)
    expect(await page.locator('html').getAttribute('data-theme')).toBe('dark')
    await sees(page, 'Upload')
    await second[Symbol.asyncDispose]()
    await sees(page, 'shoal open p1')
    await page.getByRole('heading', { name: 'Files' }).waitFor()
  })

  test('loses access when the mesh key is rotated', async () => {
    let key = KEY
    await using changing = await httpServerOf({ meshKey: () => key })
    const page = await open(address('jobs', changing))
    await sees(page, 'seen by')
    key = randomBytes(32)
    await sees(page, 'This browser is no longer authorized.')
  })
})
