import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { expectAccessible, hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'
import { waitFor } from '../../support/wait-for.ts'

const open = useBrowser()

test.runIf(hasBrowser)(
  'the web UI keeps working as its own peer, the leader and then the majority of five peers die',
  async () => {
    await using local = new CliMesh('page')
    // Ports that the system chooses: another mesh must not take that of a killed peer.
    await local.up('--peers', '5', '--workers', '1', '--http', '127.0.0.1:0')
    await using mesh = await connect({ from: local.cwd })
    const leader = async () =>
      await waitFor(
        'a leader',
        async () => (await mesh.status()).members.find(({ role }) => role === 'leader')?.name,
      )
    const first = (await leader()) === 'p5' ? 'p4' : 'p5'
    await waitFor('all doors', async () =>
      (await mesh.report()).peers.every(({ vitals }) => vitals?.http !== undefined),
    )
    const { url, token } = await local.json<{ url: string; token: string }>('open', first)
    const page = await open(`${url}?token=${token}`)
    await sees(page, 'Nothing is stored yet.')
    await mesh.fs.put('/lines', 'one line\n'.repeat(150_000), { partitionBytes: 65_536 })
    await sees(page, 'The mesh is healthy.')
    await mesh.fs.put('/note', 'still here\n', { replication: 5 })

    await using job = await gatedJob(mesh, 20)
    await job.letThrough(8)
    await page.getByRole('link', { name: job.name }).click()
    await sees(page, /[1-8] of 22 tasks done/)
    await page.getByRole('slider').press('Home')
    await page.waitForURL(/t=0$/)
    const view = page.url().slice(url.length)
    local.kill(first)
    await sees(page, `${first} is gone. You are at`)
    expect(page.url().replace(/^http:\/\/.*?\//, '')).toBe(view)
    await page.getByRole('link', { name: 'Mesh', exact: true }).click()
    await page.getByRole('heading', { name: /partitions lack a replica/ }).waitFor()
    await page.locator('.card.gone .copy').first().waitFor()
    await page.getByRole('link', { name: job.name }).click()

    const former = await leader()
    local.kill(former)
    await sees(page, `${former}, the leader, was lost`)
    await job.finish()
    await sees(page, /done in \d/)
    // A fresh tab has only the replicas of the dead leader's events.
    await page.reload()
    await sees(page, /done in \d/)
    await sees(page, `${former}, the leader, was lost`)
    expect(await page.getByText('The beginning is missing').count()).toBe(0)
    expect(await page.locator('.stage .count').allTextContents()).toEqual(['20/20', '2/2'])
    expect(await page.locator('.bar.running').count()).toBe(0)
    expect(await page.locator('.gap').count()).toBeGreaterThan(0)
    expect(await page.locator('.card.leads title').textContent()).not.toBe(former)
    await expectAccessible(page, 'job after two deaths')

    await page.getByRole('link', { name: 'Mesh', exact: true }).click()
    // Three peers are left, so the repaired mesh has every partition on each.
    await page
      .locator('.card.up .copy')
      .nth(3 * (await mesh.status()).files.blocks - 1)
      .waitFor()
    await page
      .getByRole('button', { name: `${first} is gone.` })
      .first()
      .click()
    await page.getByRole('button', { name: 'back to now' }).click()

    const serving = await page.locator('.server b').textContent()
    // The dead peers give up their votes, so it takes two more deaths to lose the quorum.
    await expect.poll(async () => (await mesh.status()).voters.length, { timeout: 60_000 }).toBe(3)
    await mesh.close()
    for (const name of [...local.pids().keys()].filter(each => each !== serving)) local.kill(name)
    await sees(page, /Writes and jobs wait until one of p\d and p\d is back/)
    await page.getByRole('link', { name: 'Files' }).click()
    await page.getByRole('link', { name: 'note' }).click()
    await sees(page, `the local state of ${serving}`)
    await sees(page, 'still here')
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download' }).click(),
    ])
    expect(await readFile(await download.path(), 'utf8')).toBe('still here\n')
  },
)
