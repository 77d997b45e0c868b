import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { parseJobEvents } from '../../../src/rdd/events/job-event.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { cellsOf, expectAccessible, hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'
import { waitFor } from '../../support/wait-for.ts'

const open = useBrowser()

test.runIf(hasBrowser)(
  'a job keeps its early events, and counts each task once, when the leader that serves the web UI dies',
  async () => {
    await using local = new CliMesh('page-failover')
    await local.up('--peers', '3', '--workers', '1', '--http', '127.0.0.1:0')
    await using mesh = await connect({ from: local.cwd })
    await waitFor('three voters with HTTP servers', async () => {
      const { status, peers } = await mesh.report()
      return status.voters.length === 3 && peers.every(({ vitals }) => vitals?.http !== undefined)
    })
    await using job = await gatedJob(mesh, 12)
    await job.letThrough(4)
    const { jobId } = await waitFor('the job', async () => (await mesh.jobs()).at(0))
    const { members, leader: leaderId } = await mesh.status()
    const leader = members.find(({ role }) => role === 'leader')!.name
    const { url, token } = await local.json<{ url: string; token: string }>('open', leader)
    const page = await open(`${url}jobs/${jobId}?token=${token}`)
    await sees(page, /[1-4] of 14 tasks done/)
    const other = members.find(({ name }) => name !== leader)!.name
    const replica = join(local.cwd, '.shoal/peers', other, `events/replicas/${jobId.replace('/', '-')}.jsonl`)
    const finished = await waitFor('a replica of the finished tasks', () => {
      const ends = parseJobEvents(readFileSync(replica, 'utf8')).filter(event => event.type === 'task-ended')
      const done = ends.filter(({ outcome }) => outcome === 'done')
      return done.length === 4 && done
    })
    // Their map outputs die with the leader.
    const repeated = finished.filter(({ peer }) => peer === leaderId).length

    // The tab moves to another origin, where it starts without events.
    local.kill(leader)
    await sees(page, `${leader} is gone. You are at`)
    await sees(page, `${leader}, the leader, was lost`)
    await job.finish()
    await sees(page, /done in \d/)
    expect(await page.getByText('The beginning is missing').count()).toBe(0)
    expect(await page.locator('.stage .count').allTextContents()).toEqual(['12/12', '2/2'])
    // Each of the 12 tasks has one row, and makes one call.
    expect(await cellsOf(page.locator('table.of-stages'), 'Rows')).toEqual(['12', '12'])
    const calls = `stage 0: 12 calls finished, ${repeated > 0 ? `at least ${repeated}` : 'an unknown number'} repeated`
    await sees(page, calls)
    await expectAccessible(page, 'job with repeated calls')
    expect((await local.run('job', jobId)).stdout).toContain(calls)
  },
)
