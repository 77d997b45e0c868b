import { below, seededRandom } from '../../../src/base/index.ts'
import { connectivityOf, type MeshReport } from '../../../src/node/control.ts'
import type { Mesh, MeshEvent } from '../../../src/node/index.ts'
import { JobScript } from '../rdd/job-script.ts'

/**
 * A fake mesh of many peers with long names, after a job of 10,000 tasks (`made/1`). A test machine cannot run that
 * many processes, so the report of one real peer is duplicated.
 */
export async function largeMesh(real: Mesh, count: number, workers: number): Promise<Mesh> {
  const {
    status,
    peers: [model],
  } = await real.report()
  const random = seededRandom(1)
  const names = Array.from({ length: count }, (_, at) => `worker-${at}.rack-${at % 4}.example.org`)
  names[0] = '<img src=x onerror=alert(1)>'
  const peers = names.map(name => ({ peerId: name, name }))
  const timeMs = Date.now() - 600_000
  const script = new JobScript([9_500, 500], timeMs).leads(0, names[0])
  let endMs = 0
  for (const [stage, tasks] of [9_500, 500].entries()) {
    const free = new Array<number>(count * workers).fill(endMs)
    script.say(endMs, 'stage-started', { stage, tasks, again: false })
    for (let task = 0; task < tasks; task++) {
      const lane = task % free.length
      script.runs(
        free[lane]!,
        (free[lane]! += 200 + below(random, 600)),
        names[lane % count]!,
        stage,
        task,
        Math.floor(lane / count),
      )
    }
    const durationMs = Math.max(...free) - endMs
    script.say((endMs += durationMs), 'stage-ended', { stage, outcome: 'done', durationMs, finished: tasks })
  }
  const jobEvents = script.ends(endMs).events()
  const events: MeshEvent[] = [
    ...peers.map((peer): MeshEvent => ({ timeMs, type: 'peer', state: 'up', ...peer })),
    { timeMs, type: 'voters', voters: names.slice(0, 5) },
    { timeMs, type: 'leader', leader: names[0], term: 1 },
    { timeMs: timeMs + 400_000, type: 'peer', state: 'gone', ...peers.at(-1)! },
  ]
  // The second peer has slow links to the 25 after it.
  const slow = names.slice(2, 27).map(peer => ({ peer, state: 'slow' as const, rttMs: 250 }))
  const report: MeshReport = {
    status: {
      ...status,
      members: peers.map(peer => ({ ...status.members[0]!, ...peer })),
      files: { ...status.files, files: 100_000, blocks: 100_000 },
    },
    peers: peers.map((peer, at) => ({
      ...peer,
      vitals: { ...model!.vitals!, workers, wasOverloaded: false, links: at === 1 ? slow : [] },
    })),
  }
  const answers: Partial<Mesh> = {
    report: async () => ({ ...report, connectivity: connectivityOf(report) }),
    history: async options => {
      const lastMs = options?.lastMs ?? 600_000
      const nowMs = Date.now()
      const sample = (_: unknown, at: number) => ({
        timeMs: nowMs - lastMs + 2_000 * at,
        cpuCores: below(random, workers),
        runningTasks: 0,
        rssBytes: 1e9,
        usedBytes: 1e11,
      })
      return {
        nowMs,
        events,
        peers: peers.map(peer => ({ ...peer, samples: Array.from({ length: lastMs / 2_000 }, sample) })),
      }
    },
    placement: async () => ({
      slots: 4_096,
      partitions: 100_000,
      files: Array.from({ length: 800 }, (_, at) => ({
        path: `/logs/part-${at}`,
        partitions: 1,
        places: [
          { slot: below(random, 4_096), holders: [0, 7, 13].map(next => names[(at + next) % count]!) },
        ],
      })),
    }),
    jobs: async () => [
      {
        jobId: 'made/1',
        name: 'made up',
        requester: 'r',
        relay: 'r',
        status: 'done',
        startedMs: timeMs,
        endedMs: timeMs + endMs,
        tasks: 10_000,
      },
    ],
    async *jobEvents() {
      yield* jobEvents
    },
  }
  return Object.assign(Object.create(real), answers)
}
