import { describe, expect, onTestFinished, test } from 'vitest'
import type { JobListing } from '../../../src/node/control.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { expectAccessible, hasBrowser, MARKUP, sees, tabTo } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'
import { waitFor } from '../../support/wait-for.ts'

const HERE = /^page-jobs\.slow\.test\.ts:\d+$/

describe.runIf(hasBrowser)('jobs in the web UI', () => {
  const ui = useWebUi(2)

  async function listed(name: string, status: JobListing['status'] = 'done'): Promise<JobListing> {
    return await waitFor(`${name} to be listed as ${status}`, async () =>
      (await ui.mesh.jobs()).findLast(job => job.name === name && job.status === status),
    )
  }

  async function printedBy(jobId: string): Promise<string[]> {
    const events = await Array.fromAsync(ui.mesh.jobEvents(jobId, { follow: true }))
    const lines = events.flatMap(event => (event.type === 'task-output' ? (event.printed ?? []) : []))
    return [...new Set(lines.flatMap(line => ('text' in line ? [line.text] : [])))].sort((a, b) =>
      a.localeCompare(b),
    )
  }

  async function cancel(jobId: string): Promise<Response> {
    const headers = { authorization: `Bearer ${accessToken(ui.cluster.peers[0]!.meshKey())}` }
    return await fetch(`${ui.url}api/v1/jobs/${jobId}/cancel`, { method: 'POST', headers })
  }

  test('every kind of action records the line that called it', async () => {
    const numbers = ui.mesh.range(0, 100, 1, 2)
    await numbers.count()
    await numbers.sortBy(n => -n).take(3)
    await Array.fromAsync(numbers.toLocalIterator())
    await numbers.saveAsTextFile('/saved')
    await (await numbers.detached().count()).result()
    await ui.mesh.sql('SELECT 42 AS answer').collect()
    await numbers.count({ name: 'last' })
    await listed('last')
    const jobs = await ui.mesh.jobs()
    expect(jobs.length).toBeGreaterThanOrEqual(7)
    expect(jobs.filter(({ callSite = '' }) => !HERE.test(callSite))).toEqual([])
    expect(new Set(jobs.map(({ callSite }) => callSite)).size).toBe(7)
  })

  test('the output of failed attempts and of detached jobs is stored', async () => {
    const failing = ui.mesh.range(0, 1, 1, 1).map(() => {
      console.error('about to fail')
      throw new Error('failed')
    })
    await expect(failing.count({ name: 'failing' })).rejects.toThrow('failed')
    expect(await printedBy((await listed('failing', 'failed')).jobId)).toEqual(['about to fail'])
    const job = await ui.mesh
      .range(0, 2, 1, 2)
      .detached()
      .forEach(n => console.log(`row ${n}`))
    await job.wait()
    expect(await printedBy(job.jobId)).toEqual(['row 0', 'row 1'])
  })

  test('a running job shows its calls', async () => {
    const stop = new AbortController()
    const running = ui.mesh
      .range(0, 5, 1, 1)
      .mapAsync(n => (n < 4 ? n : new Promise<number>(() => {})))
      .count({ name: 'calling', signal: stop.signal })
      .catch(() => {})
    const page = await ui.open(`jobs/${(await listed('calling', 'running')).jobId}`)
    await page.getByText(/stage 0: 4 calls finished, 1 running, [\d.]+\/(s|min)/).waitFor()
    await expectAccessible(page, 'job with calls')
    stop.abort()
    await running
  })

  test('task output is shown as text, and can be filtered', async () => {
    const markup = MARKUP
    await ui.mesh.range(0, 4, 1, 4).forEach(
      n => {
        console.log(`\u001b[32mrow ${n}\u001b[0m`)
        if (n === 3) console.warn(markup)
      },
      { name: 'printing' },
    )
    const page = await ui.open(`jobs/${(await listed('printing')).jobId}`)
    const lines = page.locator('.task-output samp')
    const expected = ['row 0', 'row 1', 'row 2', 'row 3', `warn ${MARKUP}`]
    // A repeated attempt prints its lines again.
    const texts = async (): Promise<string[]> => [...new Set(await lines.allTextContents())].sort()
    await expect.poll(texts, { timeout: 60_000 }).toEqual(expected)
    await expectAccessible(page, 'job-output')
    await page.getByLabel('Filter the output').fill('ROW 2')
    await lines.getByText('row 1').first().waitFor({ state: 'detached' })
    expect(await texts()).toEqual(['row 2'])
    const panel = page.locator('.task-output')
    expect(await panel.innerText()).toMatch(/\d+ of \d+ lines/)
    expect(await panel.innerText()).not.toMatch(/No line matches|Show earlier lines|not stored/)

    await page.getByLabel('Filter the output').fill('row 9')
    await sees(page, 'No line matches.')
    // An empty list would still be a stop of the Tab key.
    expect(await page.getByLabel('Printed lines').count()).toBe(0)
  })

  test('long task output shows its last 500 lines until all are asked for, and counts those not stored', async () => {
    await ui.mesh.range(0, 6, 1, 6).forEach(
      task => {
        // Each task may print 200 lines at once.
        for (let line = 0; line < (task === 0 ? 2_000 : 150); line++) console.error(`line ${line}`)
      },
      { name: 'verbose' },
    )
    const page = await ui.open(`jobs/${(await listed('verbose')).jobId}`)
    await sees(page, /^500 of [\d,]+ lines$/)
    await sees(page, /At least [\d,]+ more lines were not stored/)
    const lines = page.locator('.task-output samp')
    expect(await lines.count()).toBe(500)
    expect(await lines.first().textContent()).toMatch(/^error line \d+$/)
    const showAll = page.getByRole('button', { name: 'Show earlier lines' })
    await showAll.click()
    await showAll.waitFor({ state: 'detached' })
    expect(await lines.count()).toBeGreaterThan(500)
  })

  test('the page of a job shows the fields that it reads, as text', async () => {
    await ui.mesh.fs.put('/wide.jsonl', Buffer.from('{"id":1,"note":"unread"}\n'))
    await ui.mesh
      .jsonLines('/wide.jsonl')
      .map(row => [row.id, row['<img src=x onerror=alert(1)>']])
      .collect({ name: 'pruned' })
    const page = await ui.open(`jobs/${(await listed('pruned')).jobId}`)
    await sees(page, `stage 0, jsonLines: reads only '${MARKUP}', id`)
    // Its tasks printed nothing.
    expect(await page.locator('.task-output').count()).toBe(0)
  })

  test('the list and the page of a job with a skipped stage agree on time and tasks', async () => {
    const sums = ui.mesh
      .range(0, 100, 1, 4)
      .map(n => [n % 3, n] as const)
      .reduceByKey((a, b) => a + b, 1)
    await sums.count()
    await sums.count({ name: 'again' })
    const { tasks } = await listed('again')
    const page = await ui.open('jobs')
    const row = page.getByRole('row', { name: /again done/ })
    await row.waitFor()
    const [took, counted] = await row.locator('td.num').allTextContents()
    expect([tasks, counted]).toEqual([5, '5'])
    expect(await row.locator('.origin').textContent()).toMatch(HERE)
    await row.getByRole('link').click()
    await sees(page, /5 tasks in two stages.*Four tasks were skipped/)
    expect(await page.locator('h1 .pill').textContent()).toContain(`done in ${took}`)
  })

  test('a job that fails at once is listed with its number of tasks', async () => {
    const failing = ui.mesh.range(0, 3, 1, 3).map(() => {
      throw new Error('failed')
    })
    await expect(failing.count({ name: 'attached' })).rejects.toThrow('failed')
    await failing.detached({ name: 'detached' }).count()
    for (const name of ['attached', 'detached']) expect((await listed(name, 'failed')).tasks).toBe(3)
    const row = (await ui.open('jobs')).getByRole('row', { name: /attached failed/ })
    // A job that took a second or more also shows how many were done.
    expect(await row.locator('td.num').nth(1).textContent()).toMatch(/^(0\/)?3$/)
  })

  test('cached datasets are listed with their sizes and peers, until they are unpersisted', async () => {
    const squares = ui.mesh
      .range(0, 10_000, 1, 6)
      .map(n => n * n)
      .setName(MARKUP)
      .cache()
    await squares.count()
    const dataset = await waitFor('all partitions to be cached', async () =>
      (await ui.mesh.cachedDatasets()).find(({ partitions }) => partitions === 6),
    )
    expect(dataset).toMatchObject({ partitionsTotal: 6, callSite: expect.stringMatching(HERE) })
    expect(dataset.memoryBytes).toBeGreaterThan(10_000)
    expect(dataset.peers!.reduce((sum, peer) => sum + peer.memoryBytes, 0)).toBe(dataset.memoryBytes)
    await using job = await gatedJob(ui.mesh, 2)
    const page = await ui.open('jobs')
    const row = page.locator('table.cached tbody tr')
    expect(await row.textContent()).toMatch(/onerror=alert\(1\)>.*p[12] .*6\/6/)
    await page.getByRole('button', { name: `Cancel ${job.name}` }).waitFor()
    await expectAccessible(page, 'jobs')
    squares.unpersist()
    await sees(page, 'Nothing is cached.')
  })

  test('a job can be cancelled by keyboard, and anonymous readers get no Cancel button', async () => {
    const waiting = ui.mesh.range(0, 1, 1, 1).mapAsync(() => new Promise(done => setTimeout(done, 300_000)))
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const outcome = waiting.count({ name: 'waiting', signal: stop.signal }).catch((error: unknown) => error)
    const { jobId } = await listed('waiting', 'running')
    await using forReaders = await ui.serve({ open: 'read' })
    const page = await ui.open(`jobs/${jobId}`)
    const reader = await page.context().browser()!.newPage()
    reader.setDefaultTimeout(90_000)
    await reader.goto(`${forReaders.url}jobs`)
    await reader.getByRole('link', { name: 'waiting' }).waitFor()
    expect(await reader.getByRole('button', { name: /^Cancel/ }).count()).toBe(0)
    await reader.close()

    await tabTo(page, page.getByRole('button', { name: 'Cancel waiting' }))
    await page.keyboard.press('Enter')
    await tabTo(page, page.getByRole('button', { name: 'Cancel job' }))
    await expectAccessible(page, 'job-cancel')
    await page.keyboard.press('Enter')
    expect(await outcome).toMatchObject({ code: 'JOB_CANCELLED', message: expect.stringContaining('web UI') })
    await sees(page, /cancelled after/)
  })

  test('cancelling an unknown or ended job is rejected, and a failed save stays resumable', async () => {
    expect((await cancel('nobody/1')).status).toBe(404)
    const failing = ui.mesh.range(0, 1, 1, 1).map(() => {
      throw new Error('failed')
    })
    const job = await failing.detached({ name: 'save' }).saveAsTextFile('/never')
    await listed('save', 'failed')
    expect(await (await cancel(job.jobId)).json()).toMatchObject({
      error: { code: 'JOB_UNKNOWN', message: expect.stringContaining('has already ended (failed)') },
    })
    expect((await job.status()).keptUntilMs).toBeDefined()
  })
})
