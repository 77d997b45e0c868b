import type { Absence, Replay, Stage, Failover } from './replay.ts'
import { jobSummary } from './job-summary.ts'
import { capital, listed, sentences, spelled, took } from './format.ts'

/** One step of the "How it works" walkthrough: a moment of a job, and the concept that it illustrates. */
export interface Chapter {
  atMs: number
  idea: 'data' | 'plan' | 'tasks' | 'shuffle' | 'death' | 'election' | 'inventory' | 'again' | 'end'
  title: string
  text: string
}

/** Maximum chapters per concept. */
const REPEATS_MAX = 3

/** Derives the walkthrough from a real job. A running job gains chapters as it progresses. */
export function chaptersOf(replay: Replay): Chapter[] {
  const { stages, absences, failovers, status, durationMs } = replay
  const chapters = [
    ...opening(replay),
    ...stages.flatMap(shuffle).slice(0, REPEATS_MAX),
    ...absences.slice(0, REPEATS_MAX).map(death),
    ...failovers.slice(0, REPEATS_MAX).flatMap(failover),
    ...recomputation(replay),
  ].sort((a, b) => a.atMs - b.atMs)
  if (status === 'running') return chapters
  const title = { done: 'The job finishes', failed: 'The job fails', cancelled: 'The job is cancelled' }[
    status
  ]
  const how =
    status === 'done' ? 'However often a task runs, its result counts once.' : replay.view.error?.message
  return [...chapters, { atMs: durationMs, idea: 'end', title, text: sentences(jobSummary(replay), how) }]
}

function opening({ stages, firstLeader, attempts }: Replay): Chapter[] {
  const paths = [...new Set(stages.flatMap(({ reads = [] }) => reads.map(({ path }) => path)))]
  const waiting = stages.find(({ parents }) => parents.length > 0)
  const chapters: Chapter[] = []
  if (paths.length > 0) {
    const text = `This job reads ${listed(paths)}. A file is split into partitions, and each is hashed to a slot on the ring: the dots. The peers that own that slot store a replica: the squares.`
    chapters.push({ atMs: 0, idea: 'data', title: 'A hash ring places the data', text })
  }
  chapters.push({
    atMs: 0,
    idea: 'plan',
    title: 'The leader makes a plan',
    text: sentences(
      `Any peer could lead; ${firstLeader} was elected. It splits the program into ${spelled(stages.length, 'stage')}, with a task for each partition.`,
      waiting === undefined
        ? 'No task needs the rows of another, so none has to wait.'
        : `Stage ${waiting.id} waits for ${stageNames(waiting.parents)}, because it needs rows from every partition.`,
    ),
  })
  const [first] = attempts
  if (first === undefined) return chapters
  const [title, text] =
    paths.length > 0
      ? [
          'Tasks go to the data',
          'Functions are small and data is large, so the leader prefers a peer that has a replica (data locality). A coloured square is being read. A dashed line means that the data is read from another peer.',
        ]
      : [
          'Tasks go to free workers',
          'This job reads no files, so any peer will do. The functions are sent there with the variables that they use, and each worker runs one task at a time.',
        ]
  return [...chapters, { atMs: (first.fromMs + first.toMs) / 2, idea: 'tasks', title, text }]
}

function shuffle({ id, parents, attempts: [first] }: Stage): Chapter[] {
  if (parents.length === 0 || first === undefined) return []
  const text = `The tasks of ${stageNames(parents)} have sorted their rows into buckets. Now each task of stage ${id} fetches its bucket from all of them, from peer to peer. The leader only tracks their locations.`
  return [
    { atMs: (first.fromMs + first.toMs) / 2, idea: 'shuffle', title: `A shuffle feeds stage ${id}`, text },
  ]
}

function death({ peer, fromMs, led }: Absence): Chapter {
  const text = sentences(
    `The running tasks of ${peer} are lost, and so are the task outputs that only it had. Files stay readable from their other replicas.`,
    led ? 'The state of the scheduler is lost with it.' : 'The leader reschedules its tasks on other peers.',
  )
  return { atMs: fromMs, idea: 'death', title: led ? `The leader ${peer} dies` : `${peer} dies`, text }
}

function failover({ next, fromMs, toMs, found }: Failover): Chapter[] {
  const done = (found?.done ?? []).flat().reduce((sum, [first, last]) => sum + last - first + 1, 0)
  return [
    {
      atMs: (fromMs + toMs) / 2,
      idea: 'election',
      title: 'A new leader is elected',
      text: `For ${took(toMs - fromMs)} the job has no leader, but workers continue their tasks. A leader needs a majority of the votes, so a term never has two.`,
    },
    {
      atMs: toMs,
      idea: 'inventory',
      title: `${next} recovers the job`,
      text: sentences(
        `${next} gets the plan again, and asks every peer for its running and finished tasks.`,
        found !== undefined &&
          `It finds the outputs of ${spelled(done, 'task')}, and resumes from there: the job does not start over.`,
      ),
    },
  ]
}

function recomputation({ attempts }: Replay): Chapter[] {
  const repeated = attempts.filter(({ isRetry }) => isRetry)
  if (repeated.length === 0) return []
  const { stage, partition, peer, fromMs, toMs } = repeated.reduce((first, each) =>
    each.fromMs < first.fromMs ? each : first,
  )
  const text = `${peer} runs task ${partition} of stage ${stage} once more: any partition can be recomputed from its lineage. ${capital(spelled(repeated.length, 'task has', 'tasks have'))} this sign: ↻. All other work is kept.`
  return [{ atMs: (fromMs + toMs) / 2, idea: 'again', title: 'Only lost work is recomputed', text }]
}

function stageNames(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'stage' : 'stages'} ${listed(ids.map(String))}`
}
