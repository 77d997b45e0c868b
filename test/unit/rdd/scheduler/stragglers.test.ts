import { describe, expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { EndedOutcome, JobSpec } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import {
  begun,
  cancelled,
  failureOf,
  jobOf,
  mapOutputOf,
  resultOf,
  Scene,
  sealed,
  startOf,
  starts,
  typesOf,
} from './scheduler-support.ts'
import type { Start } from './scheduler-support.ts'

/** Four tasks on four peers, all but that of `d` done after 100 ms. */
function nearlyDone(scene: Scene, shape: { runsOnce?: number[] } = {}): { slow: Start; others: Start[] } {
  const all = starts(scene.submit(jobOf({ stages: [4], ...shape })))
  const slow = all.find(({ peer }) => peer === 'd')!
  const others = all.filter(start => start !== slow)
  scene.nowMs = 100
  for (const { peer, id } of others) scene.ended(peer, id, resultOf())
  return { slow, others }
}

function changed(outcome: EndedOutcome): EndedOutcome {
  return outcome.type === 'map-output' ? { ...outcome, checksum: 99 } : outcome
}

const FOUR = { a: 1, b: 1, c: 1, d: 1 }

describe('a slow task', () => {
  test('gets exactly one speculative attempt on another peer once its stage is nearly done', () => {
    const scene = new Scene(1, FOUR)
    const { slow } = nearlyDone(scene)
    expect(begun(scene.tickAt(SCHEDULER.speculationMinMs))).toEqual([])
    const again = starts(scene.tickAt(SCHEDULER.speculationMinMs + 1))
    expect(again).toHaveLength(1)
    expect(again[0]!.peer).not.toBe('d')
    expect(again[0]!.id).toEqual({ ...slow.id, attempt: 1 })
    expect(begun(scene.tickAt(14_000))).toEqual([])
  })

  test('is completed by the first successful attempt, and the other attempt is cancelled', () => {
    for (const first of ['old', 'new']) {
      const scene = new Scene(1, FOUR)
      const { slow } = nearlyDone(scene)
      const [again] = starts(scene.tickAt(2_000))
      const [winner, loser] = first === 'old' ? [slow, again!] : [again!, slow]
      const effects = scene.ended(winner.peer, winner.id, resultOf())
      expect(typesOf(effects)).toContain('job-done')
      expect(cancelled(effects)).toEqual([`${loser.peer}: 0.${loser.id.partition}.1.${loser.id.attempt}`])
      expect(typesOf(scene.ended(loser.peer, loser.id, resultOf()))).toEqual([])
    }
  })

  test('keeps its original attempt when the executor of the speculative one is lost', () => {
    const scene = new Scene(1, FOUR)
    const { slow } = nearlyDone(scene)
    const [again] = starts(scene.tickAt(2_000))
    expect(begun(scene.step({ type: 'executor-gone', peer: again!.peer }))).toEqual([])
    expect(typesOf(scene.ended('d', slow.id, resultOf()))).toContain('job-done')
  })

  test('gets no speculative attempt while most of its stage is unfinished, or if it must run only once', () => {
    const half = new Scene(1, FOUR)
    const all = starts(half.submit(jobOf({ stages: [4] })))
    half.nowMs = 100
    for (const { peer, id } of all.slice(0, 1)) half.ended(peer, id, resultOf())
    expect(begun(half.tickAt(14_000))).toEqual([])
    const once = new Scene(1, FOUR)
    nearlyDone(once, { runsOnce: [0] })
    expect(begun(once.tickAt(14_000))).toEqual([])
  })

  test.each([
    { runsOnce: [0], attempts: 0 },
    { runsOnce: [1], attempts: 1 },
  ])(
    'in a map stage gets $attempts speculative attempts when stages $runsOnce must run only once',
    ({ runsOnce, attempts }) => {
      const scene = new Scene(1, FOUR)
      const job = jobOf({ stages: [4, 1], runsOnce })
      const quick = starts(scene.submit(job)).filter(({ peer }) => peer !== 'd')
      scene.nowMs = 100
      for (const { peer, id } of quick) scene.ended(peer, id, mapOutputOf(job, id))
      expect(starts(scene.tickAt(14_000))).toHaveLength(attempts)
    },
  )

  test('gets no speculative attempt while all workers are busy', () => {
    const scene = new Scene(1, FOUR)
    nearlyDone(scene)
    scene.submit(jobOf({ jobId: 't/1', session: 't', stages: [60] }))
    expect(starts(scene.tickAt(14_000)).filter(({ jobId }) => jobId === 's/1')).toEqual([])
  })

  test('gets a speculative attempt only after twice the median task duration of its stage', () => {
    const scene = new Scene(1, FOUR)
    const all = starts(scene.submit(jobOf({ stages: [4] })))
    scene.nowMs = 5_000
    for (const { peer, id } of all.filter(each => each.peer !== 'd')) scene.ended(peer, id, resultOf())
    expect(begun(scene.tickAt(10_000))).toEqual([])
    expect(begun(scene.tickAt(10_001))).toHaveLength(1)
  })
})

describe('a stage that is half done', () => {
  const THREE = { a: 2, b: 2, c: 2 }

  /** Finishes the matching tasks after 100 ms. @returns the attempts that begin much later */
  function secondAttempts(scene: Scene, job: JobSpec, isQuick: (start: Start) => boolean): Start[] {
    const quick = starts(scene.submit(job)).filter(isQuick)
    scene.nowMs = 100
    for (const { peer, id } of quick) scene.ended(peer, id, resultOf())
    return starts(scene.tickAt(14_000))
  }

  test.each([
    { runsOnce: [], peers: ['a', 'b'] },
    { runsOnce: [0], peers: [] },
  ])('repeats the tasks of a slow machine on $peers, if stages $runsOnce run once', ({ runsOnce, peers }) => {
    const again = secondAttempts(
      new Scene(1, THREE),
      jobOf({ stages: [6], runsOnce }),
      ({ peer }) => peer !== 'c',
    )
    expect(again.map(({ peer }) => peer)).toEqual(peers)
  })

  test('does not repeat large tasks on machines that have finished others in time', () => {
    const again = secondAttempts(new Scene(1, THREE), jobOf({ stages: [6] }), ({ id }) => id.partition < 4)
    expect(again).toEqual([])
  })

  test('repeats nothing while tasks are queued', () => {
    const scene = new Scene(1, THREE)
    const all = starts(scene.submit(jobOf({ stages: [6] })))
    // With one worker less, its second task is queued.
    scene.step({ type: 'executor-joined', peer: 'c', workers: 1 })
    for (const { peer, id } of all) if (peer !== 'c') scene.ended(peer, id, resultOf())
    expect(begun(scene.tickAt(14_000))).toEqual([])
  })
})

describe('a stage with one task of ten seconds for each worker', () => {
  /** Submits the next job, and ends the matching tasks in time. @returns the others, and when the stage began */
  function oneWave(scene: Scene, tasks: number, isLate: (start: Start) => boolean, shape = {}) {
    const beganMs = scene.nowMs
    const all = starts(scene.submit(jobOf({ jobId: `s/${beganMs}`, stages: [tasks], ...shape })))
    scene.nowMs += 10_000
    for (const start of all) if (!isLate(start)) end(scene, start)
    /** The attempts that begin at this time of the stage. */
    const at = (ms: number): Start[] => {
      scene.nowMs = beganMs + ms
      scene.step({ type: 'lease-renewed', session: 's', jobs: [`s/${beganMs}`], begun: 0 })
      return starts(scene.step({ type: 'tick' }))
    }
    return { late: all.filter(isLate), at }
  }

  function end(scene: Scene, { peer, id, jobId }: Start): void {
    scene.step({ type: 'task-ended', peer, jobId, id, outcome: resultOf() })
  }

  const isOnD = ({ peer }: Start): boolean => peer === 'd'

  /** A scene in which a second attempt has overtaken the task of `d`. */
  function afterLostRace(): Scene {
    const scene = new Scene(1, FOUR)
    const { at } = oneWave(scene, 4, isOnD)
    expect(at(20_000)).toEqual([])
    const [again] = at(20_001)
    end(scene, again!)
    return scene
  }

  test.each([
    { runsOnce: [], peers: ['a', 'b'] },
    { runsOnce: [0], peers: [] },
  ])(
    'repeats the late tasks of a machine that finished none on $peers, if stages $runsOnce run once',
    each => {
      const scene = new Scene(1, { a: 2, b: 2, c: 2 })
      const { at } = oneWave(scene, 6, ({ peer }) => peer === 'c', { runsOnce: each.runsOnce })
      expect(at(11_000)).toEqual([])
      expect(at(11_001).map(({ peer }) => peer)).toEqual(each.peers)
    },
  )

  test('waits for twice the median with large tasks on a machine that finished another', () => {
    const scene = new Scene(1, { a: 4, b: 4, c: 4 })
    let large = 0
    const marked = new Map<Start, boolean>()
    const isLarge = (start: Start) =>
      marked.getOrInsertComputed(start, () => start.peer === 'c' && large++ < 3)
    const { at } = oneWave(scene, 12, isLarge)
    expect(at(20_000)).toEqual([])
    expect(at(20_001)).toHaveLength(3)
  })

  test('repeats a single late task of a machine that lost a race, although it ends short tasks in time', () => {
    const scene = afterLostRace()
    for (const start of starts(scene.submit(jobOf({ jobId: 's/short', stages: [4] })))) end(scene, start)
    const { at } = oneWave(scene, 4, isOnD)
    expect(at(11_000)).toEqual([])
    expect(at(11_001)).toHaveLength(1)
  })

  test('still waits for twice the median on the other machines, and prefers them for second attempts', () => {
    const { at } = oneWave(afterLostRace(), 4, ({ peer }) => peer === 'a')
    expect(at(20_000)).toEqual([])
    expect(at(20_001).map(({ peer }) => peer)).toEqual([expect.stringMatching(/b|c/)])
  })

  test.each(['ended a long task in time', 'won a race'])('trusts a slow machine again that has %s', how => {
    const scene = afterLostRace()
    if (how === 'won a race') {
      const { late, at } = oneWave(scene, 4, isOnD)
      expect(at(15_000)).toHaveLength(1)
      end(scene, late[0]!)
    } else oneWave(scene, 4, () => false)
    const { at } = oneWave(scene, 4, isOnD)
    expect(at(20_000)).toEqual([])
    expect(at(20_001)).toHaveLength(1)
  })
})

describe('a map output that differs when it is recomputed', () => {
  const job = jobOf({ stages: [2, 2, 2] })

  /** Both maps of the first stage, and one of the second. */
  function half(scene: Scene): void {
    const maps = starts(scene.submit(job))
    for (const { peer, id } of maps) scene.ended(peer, id, mapOutputOf(job, id))
    const [second] = scene.effects.flatMap(effect => starts([effect])).filter(({ id }) => id.stage === 1)
    scene.ended(second!.peer, second!.id, mapOutputOf(job, second!.id))
  }

  test('causes all tasks of the stages that read the old output to be rerun', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    half(scene)
    scene.step({ type: 'executor-joined', peer: 'c', workers: 1 })
    const lost = starts(scene.step({ type: 'executor-gone', peer: 'a' }))
    expect(lost.map(({ id }) => id.stage)).toEqual([0])
    const { id } = lost[0]!
    const before = scene.effects.length
    const again = scene.ended('c', id, changed(mapOutputOf(job, id)))
    scene.finishAll(again, job)
    const second = starts(scene.effects.slice(before)).filter(each => each.id.stage === 1)
    expect(new Set(second.map(each => each.id.partition))).toEqual(new Set([0, 1]))
    expect(failureOf(scene.effects)).toBeUndefined()
  })

  test('invalidates outputs derived from the old one, even in late reports and inventories', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    const all = starts(scene.submit(job))
    for (const { peer, id } of all) scene.ended(peer, id, mapOutputOf(job, id))
    const old = startOf(scene.effects, 1, 0)
    scene.ended(old.peer, old.id, mapOutputOf(job, old.id))
    const gone = startOf(scene.effects, 0, old.peer === 'a' ? 1 : 0)
    scene.step({ type: 'executor-joined', peer: 'c', workers: 4 })
    const [lost] = starts(scene.step({ type: 'executor-gone', peer: old.peer === 'a' ? 'b' : 'a' }))
    expect(lost!.id).toMatchObject({ stage: 0, partition: gone.id.partition })
    scene.ended('c', lost!.id, changed(mapOutputOf(job, lost!.id)))
    // The report is repeated because its acknowledgement was lost, and a returning peer has the stale output too.
    scene.ended(old.peer, old.id, mapOutputOf(job, old.id))
    scene.step({ type: 'executor-joined', peer: 'd', workers: 1 })
    const output = sealed(job, old.id)
    scene.step({ type: 'inventory-received', peer: 'd', running: [], outputs: [output] })
    const anew = starts(scene.effects).filter(({ id }) => id.stage === 1 && id.partition === 0)
    expect(anew).toHaveLength(2)
    scene.ended(anew[1]!.peer, anew[1]!.id, changed(mapOutputOf(job, anew[1]!.id)))
    const other = starts(scene.effects).findLast(({ id }) => id.stage === 1 && id.partition === 1)!
    scene.ended(other.peer, other.id, mapOutputOf(job, other.id))
    const reads = scene.effects.findLast(effect => effect.type === 'run-tasks' && effect.stage.id === 2)
    expect(reads).toMatchObject({ shuffles: [{ peers: [anew[1]!.peer, other.peer] }] })
    expect(failureOf(scene.effects)).toBeUndefined()
  })

  test('fails the job with TASK_NONDETERMINISTIC if results of the old output may have been delivered', () => {
    const two = jobOf({ stages: [2, 2] })
    const scene = new Scene(1, { a: 1, b: 1 })
    for (const { peer, id } of starts(scene.submit(two))) scene.ended(peer, id, mapOutputOf(two, id))
    scene.step({ type: 'executor-joined', peer: 'c', workers: 1 })
    const [remade] = starts(scene.step({ type: 'executor-gone', peer: 'a' }))
    const outcome = changed(mapOutputOf(two, remade!.id))
    expect(failureOf(scene.ended('c', remade!.id, outcome))?.code).toBe('TASK_NONDETERMINISTIC')
  })

  test('is detected by its checksum, so an identical recomputed output does not fail the job', () => {
    const two = jobOf({ stages: [2, 2] })
    const scene = new Scene(1, { a: 1, b: 1 })
    for (const { peer, id } of starts(scene.submit(two))) scene.ended(peer, id, mapOutputOf(two, id))
    scene.step({ type: 'executor-joined', peer: 'c', workers: 1 })
    const [remade] = starts(scene.step({ type: 'executor-gone', peer: 'a' }))
    expect(failureOf(scene.ended('c', remade!.id, mapOutputOf(two, remade!.id)))).toBeUndefined()
  })
})

describe('many events', () => {
  test('that arrive together cause one scheduling pass and one batch of tasks', () => {
    const scene = new Scene(1, { a: 4 })
    const first = starts(scene.submit(jobOf({ stages: [8] })))
    const events = first.map(
      ({ peer, id, jobId }) => ({ type: 'task-ended', peer, jobId, id, outcome: resultOf() }) as const,
    )
    const effects = scene.scheduler.stepAll(events, 0)
    expect(typesOf(effects)).toEqual(['run-tasks'])
    expect(starts(effects)).toHaveLength(8 - first.length)
  })

  test('produce at most one progress report per progressEveryMs, and none before the first interval', () => {
    const scene = new Scene(1, { a: 1 })
    const job = jobOf({ stages: [3] })
    const progress = (): number => scene.effects.filter(({ type }) => type === 'progress').length
    scene.submit(job)
    expect(progress()).toBe(0)
    scene.tickAt(SCHEDULER.progressEveryMs)
    scene.tickAt(SCHEDULER.progressEveryMs + 1)
    expect(progress()).toBe(1)
    scene.nowMs += SCHEDULER.progressEveryMs
    scene.ended('a', { stage: 0, partition: 0, attempt: 0, term: 1 }, resultOf())
    expect(progress()).toBe(2)
  })
})
