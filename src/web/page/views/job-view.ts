import { h } from 'preact'
import { useMemo } from 'preact/hooks'
import { linkTo } from '../data/address.ts'
import { JobRing } from '../drawings/job-ring.ts'
import { Plan } from '../drawings/plan.ts'
import { Timeline } from '../drawings/timeline.ts'
import { doneAt, isFailure, type Replay, type Stage } from '../model/replay.ts'
import { activityAt, marksOf, jobSummary } from '../model/job-summary.ts'
import { shorten, took } from '../model/format.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { eventList, headline, panel, statusPill, swatch } from '../parts/frames.ts'
import { useQueryParam } from '../parts/hooks.ts'
import { usePlayer } from '../parts/player.ts'
import { cancelButton } from './cancel-button.ts'
import { runCrumb, statementCrumb } from './jobs-view.ts'
import { callsPanel, longestStage, longestTasks, stageLines, stageTable, timeSpent } from './job-figures.ts'
import { TaskOutput } from './job-output.ts'
import { jobProblems } from './job-problems.ts'
import type { ViewProps } from './view-props.ts'

/** Further stages have buttons only in the stage table. */
const LEGEND_STAGES_MAX = 8
const EXPLAIN = {
  timeline:
    'Each row is a worker, each bar a task: one partition of one stage. When a peer dies its rows stop, and others do its work again. What other peers had finished is kept.',
  plan: 'The job is split into stages. Inside a stage each task works alone on its partition. Between stages rows are repartitioned by key (a shuffle), so a stage waits for all of the one before.',
  ring: 'Squares are replicas of the input. A coloured one is being read, mostly by the peer that holds it: tasks go to the data. A dashed line is a transfer between peers.',
}

/** One job's progress, timeline, plan and failures. */
export function JobView({ replay, ...props }: ViewProps & { replay: Replay }): Child {
  const { stages, durationMs } = replay
  const [zoomed, zoom] = useQueryParam('stage')
  const onChoose = (stage: number): void => zoom(stage === zoomed ? undefined : stage)
  const span = spanOf(
    stages.find(({ id }) => id === zoomed),
    durationMs,
  )
  const marks = marksOf(replay)
  const { atMs, seek, button } = usePlayer(span, durationMs, [
    ...marks.map(mark => mark.atMs),
    ...stages.map(({ toMs = 0 }) => toMs),
  ])
  // Memoize what does not depend on the playhead, so that it is not rebuilt for each frame.
  const fixed = useMemo(() => {
    const stageButton = (id: number): Child =>
      el(
        'button.plain',
        { 'aria-pressed': id === zoomed, title: 'Only the time of this stage', onClick: () => onChoose(id) },
        swatch(id),
        `stage ${id}`,
      )
    return {
      troubles: jobProblems(replay),
      output: h(TaskOutput, { replay, stage: zoomed }),
      summary: jobSummary(replay),
      progress: replay.status === 'running' && progress(replay),
      legend: legendOf(replay, stageButton),
      longest: longestTasks(replay),
      pruning: stages.flatMap(({ id, pruning = [] }) =>
        pruning.map(text => el('p.quiet', swatch(id), `stage ${id}, ${text}`)),
      ),
      cost: longestStage(replay),
      lines: stageLines(replay),
      calls: callsPanel(stages),
      stages: stageTable(replay, stageButton),
      spent: panel({ title: 'Where the time went' }, timeSpent(replay)),
    }
  }, [replay, zoomed])
  const beside = [
    button,
    el('span.moment', el('b', took(atMs)), ` ${activityAt(replay, atMs)}`),
    fixed.legend,
  ]
  return [
    jobHeadline(replay, props, fixed),
    fixed.troubles,
    fixed.cost,
    fixed.calls,
    panel(
      { title: 'Task timeline', explain: EXPLAIN.timeline, beside },
      h(Timeline, { replay, span, atMs, onTime: seek }),
      fixed.longest,
    ),
    el(
      'div.pair',
      el(
        'div.column',
        panel(
          { title: 'The plan', explain: EXPLAIN.plan },
          h(Plan, { replay, atMs, chosen: zoomed, onChoose }),
          fixed.stages,
          fixed.lines,
          fixed.pruning,
        ),
        fixed.spent,
      ),
      panel(
        { title: 'Where it ran', explain: EXPLAIN.ring, beside: el('span.quiet', `at ${took(atMs)}`) },
        h(JobRing, { replay, atMs }),
        marks.length > 0 && eventList(marks, atMs, took, seek),
      ),
    ),
    fixed.output,
  ]
}

function jobHeadline(replay: Replay, props: ViewProps, fixed: { summary: string; progress: Child }): Child {
  const {
    view: { jobId, name: ownName },
    status,
    durationMs,
  } = replay
  const word = { running: 'for', done: 'in', failed: 'after', cancelled: 'after' }[status]
  const listed = props.jobs.find(job => job.jobId === jobId)
  const name = listed?.title ?? ownName
  return headline(
    {
      crumbs: [
        el('a', { href: '/jobs' }, 'Jobs'),
        runCrumb(listed),
        statementCrumb(listed, props),
        listed?.query !== undefined && [' / ', el('a', { href: linkTo('jobs', listed.query.id) }, 'Query')],
        ` / ${jobId} · `,
        listed?.callSite !== undefined && `${listed.callSite} · `,
        el('a', { href: linkTo('how', jobId) }, 'step by step'),
      ],
      head: [shorten(name, 120), ' ', statusPill(status, ` ${word} ${took(durationMs)}`)],
      text: fixed.summary,
    },
    fixed.progress,
    status === 'running' && cancelButton({ id: jobId, name }, props),
  )
}

/** One segment per stage, with a width proportional to its task count. */
function progress(replay: Replay): Child {
  const stages = replay.stages.map(stage => ({ ...stage, done: doneAt(replay, stage, replay.durationMs) }))
  const sum = (of: 'tasks' | 'done'): number => stages.reduce((total, stage) => total + stage[of], 0)
  const parts = stages.map(({ id, tasks, done }) =>
    el(
      'span',
      { style: { flexGrow: tasks } },
      el('i', { class: stageColor(id), style: { width: percent(done / tasks) } }),
    ),
  )
  return el(
    'div.progress',
    {
      role: 'progressbar',
      'aria-label': 'Tasks done',
      'aria-valuemax': sum('tasks'),
      'aria-valuenow': sum('done'),
    },
    parts,
  )
}

/** Lists only the styles that occur in the timeline. */
export function legendOf({ stages, attempts, failovers }: Replay, ofStage: (id: number) => Child): Child {
  const entries = [
    ...stages.slice(0, LEGEND_STAGES_MAX).map(({ id }) => ofStage(id)),
    attempts.some(({ wastedMs }) => wastedMs !== undefined) && [swatch('wasted'), 'output lost later'],
    attempts.some(isFailure) && [swatch('wrong'), 'lost or failed'],
    failovers.length > 0 && [swatch('leaderless'), 'no leader'],
    attempts.some(({ isRetry }) => isRetry) && '↻ ran again',
  ]
  return el(
    'ul.legend.far',
    entries.map(entry => entry !== false && el('li', entry)),
  )
}

function spanOf(stage: Stage | undefined, durationMs: number): [number, number] {
  if (stage?.fromMs === undefined) return [0, durationMs]
  const { fromMs, toMs = durationMs } = stage
  const marginMs = Math.max(5, (toMs - fromMs) * 0.03)
  return [Math.max(0, fromMs - marginMs), Math.min(durationMs, toMs + marginMs)]
}
