import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { accessToken } from '../../../src/web/access-token.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { expectAccessible, hasBrowser, MARKUP, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

describe.runIf(hasBrowser)('runs in the web UI', () => {
  const ui = useWebUi(1)
  const cwd = mkdtempSync(join(tmpdir(), 'shoal-page-runs-'))
  afterAll(() => rmSync(cwd, { recursive: true, force: true }))

  async function submit(body: string, ...options: string[]): Promise<string> {
    const peer = ui.cluster.peers[0]!
    writeFileSync(join(cwd, 'job.mjs'), `export default async mesh => { ${body} }`)
    const location = [
      '--peer',
      peer.addresses()[0]!,
      '--key',
      join(ui.cluster.dataDirectory(peer), 'mesh.key'),
    ]
    const { code, stdout, stderr } = await shoal(['submit', 'job.mjs', ...options, ...location], { cwd })
    expect(code, stderr).toBe(0)
    return stdout.trim()
  }

  function readToken(): string {
    return accessToken(ui.cluster.peers[0]!.meshKey(), { scope: 'read' })
  }

  async function get(path: string): Promise<Response> {
    return await fetch(ui.url + path, { headers: { authorization: `Bearer ${readToken()}` } })
  }

  test('a run shows its attempts, its jobs and its growing output as text, and can be cancelled', async () => {
    const id = await submit(
      `console.log('\\x1b[32mcounted\\x1b[0m', await mesh.range(0, 5, 1, 1).count({ name: 'counting' }))
      if (process.env.SHOAL_RUN_ATTEMPT === '1') throw new Error('${MARKUP}')
      await new Promise(() => setInterval(() => {}, 1000))`,
      '--name=nightly',
      '--retries=1',
    )
    const page = await ui.open('jobs')
    await page.getByRole('link', { name: 'nightly' }).click()
    const output = page.getByRole('group', { name: 'Printed text' })
    await output.getByText('Attempt 2').waitFor()
    expect(await output.innerText()).toMatch(/^counted 5\n[^]*<img src=x[^]*Attempt 2\ncounted 5/)
    expect(await page.getByRole('region', { name: 'Attempts' }).innerText()).toMatch(
      /1 on p1[^]*failed[^]*2 on p1[^]*running/,
    )
    await expectAccessible(page, 'a run')

    await page.getByRole('link', { name: 'counting' }).first().click()
    await page.getByRole('link', { name: 'Run', exact: true }).click()
    await page.getByRole('button', { name: 'Cancel nightly' }).click()
    await page.getByRole('button', { name: 'Cancel run' }).click()
    await sees(page, 'cancelled in the web UI')

    const lines = (await (await get(`api/v1/runs/${id}/output`)).text()).trim().split('\n')
    expect(lines.map(line => JSON.parse(line))).toContainEqual(
      expect.objectContaining({ attempt: 2, stream: 'stdout' }),
    )
    expect((await get('api/v1/runs/000000000000/0/output')).status).toBe(404)
  })

  test('the page shows only the end of a long output', async () => {
    const id = await submit("for (let n = 0; n < 5000; n++) console.log(`line ${n}`.padEnd(99, '.'))")
    const page = await ui.open(`jobs/${id}`)
    await sees(page, 'line 4999')
    await sees(page, 'This is the end of the output.')
    expect(await page.getByRole('group', { name: 'Printed text' }).innerText()).not.toContain('line 0.')
  })

  test('failed runs and schedules are listed, and have metrics', async () => {
    const ended = (id: string): Promise<unknown> => Array.fromAsync(ui.mesh.runOutput(id, { follow: true }))
    const value = async (series: string): Promise<number> =>
      Number((await (await get('metrics')).text()).split(`\nshoal_${series} `)[1]?.split('\n')[0])
    await submit(
      'process.exitCode = 2',
      '--name=yearly',
      '--schedule=0 3 29 2 *',
      '--time-zone=Europe/Berlin',
    )
    expect(await value('schedule_failed{schedule="yearly"}')).toBe(0)
    await ended(await ui.mesh.triggerSchedule('yearly'))
    expect(await value('schedule_failed{schedule="yearly"}')).toBe(1)
    expect(await value('run_last_failure_time_seconds')).toBe(0)
    await ended(await submit('process.exitCode = 2'))
    expect(await value('run_last_failure_time_seconds')).toBeGreaterThan(0)
    expect(await (await get('api/v1/schedules')).json()).toEqual(await ui.mesh.schedules())

    const page = await ui.open('jobs')
    await sees(page, 'Europe/Berlin')
    await expectAccessible(page, 'schedules')
    await page.getByRole('region', { name: 'Schedules' }).getByRole('link', { name: 'failed' }).click()
    await sees(page, 'A run of job.mjs, scheduled for')
    await sees(page, 'It has printed nothing.')
  })

  test("checkpoints are listed as text, and only the full token sees the holder's process", async () => {
    const pattern = `/inbox/${MARKUP.replaceAll('/', '')}*`
    await ui.mesh.fs.put(pattern.replace('*', '1'), 'a', { parents: true })
    for await (const _ of ui.mesh.newFiles(pattern, { checkpoint: 'load' })) {
      const page = await ui.open('jobs')
      await sees(page, `process ${process.pid} on`)
      expect(await page.getByRole('region', { name: 'Streams' }).innerText()).toContain(pattern)
      await expectAccessible(page, 'streams')
      expect(await (await get('api/v1/streams')).json()).toMatchObject([
        { name: 'load', holder: 'a process', backlog: { count: 1 } },
      ])
    }
  })

  test('metrics report a schedule as overdue while its run is too long, and then as having missed runs', async () => {
    const series = (name: string) => async () =>
      Number(
        new RegExp(`^shoal_schedule_${name}\\{schedule="often"} (.*)`, 'm').exec(
          await (await get('metrics')).text(),
        )?.[1],
      )
    await submit(
      'await new Promise(() => setInterval(() => {}, 1000))',
      '--name=often',
      '--schedule=* * * * * *',
    )
    await expect.poll(series('overdue_seconds')).toBeGreaterThan(2)
    const before = await series('last_miss_time_seconds')()
    await ui.mesh.cancelJob((await ui.mesh.schedules())[0]!.running!)
    await expect.poll(series('last_miss_time_seconds')).toBeGreaterThan(before)
    await ui.mesh.changeSchedule('often', 'pause')
    expect(await series('overdue_seconds')()).toBe(0)
  })
})
