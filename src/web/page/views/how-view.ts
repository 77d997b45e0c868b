import { h } from 'preact'
import { useEffect, useMemo } from 'preact/hooks'
import type { ListedJob } from '../../api/api-types.ts'
import { navigate, linkTo } from '../data/address.ts'
import { JobRing } from '../drawings/job-ring.ts'
import { Plan } from '../drawings/plan.ts'
import { Timeline } from '../drawings/timeline.ts'
import { chaptersOf } from '../model/chapters.ts'
import type { Replay } from '../model/replay.ts'
import { activityAt } from '../model/job-summary.ts'
import { clock, shorten, took } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { headline, panel, playButton, sign, swatch } from '../parts/frames.ts'
import { useLesson } from '../parts/lesson.ts'
import { legendOf } from './job-view.ts'
import { noJobs } from './jobs-view.ts'
import type { ViewProps } from './view-props.ts'

/** Redirects to the most instructive job, once there is one. */
export function HowChoice({ jobs }: ViewProps): Child {
  const worth = ({ status, retried = 0, tasks = 0 }: ListedJob): number =>
    status === 'running' ? 4 : status === 'done' ? 1 + Number(retried > 0) + Number(tasks > 3) : 0
  const best = jobs
    .filter(({ submitted }) => submitted === undefined)
    .toSorted((a, b) => worth(a) - worth(b))
    .at(-1)?.jobId
  useEffect(() => {
    if (best !== undefined) navigate(linkTo('how', best), 'replaceState')
  }, [best])
  const text =
    'This view explains a real job of this mesh step by step: where its data is stored, which stage waits for which, and what happens when a peer dies.'
  return best === undefined && [headline({ head: 'How it works', text }), el('div.panel', noJobs())]
}

/** A guided replay of a job, which pauses to explain each concept. */
export function HowView({ replay, jobs, nowMs }: ViewProps & { replay: Replay }): Child {
  const {
    view: { jobId },
    durationMs,
  } = replay
  const chapters = useMemo(() => chaptersOf(replay), [replay])
  const { step, atMs, isPlaying, toggle, turnTo, seek } = useLesson(chapters, durationMs)
  const chapter = chapters[step]!
  const legend = useMemo(() => legendOf(replay, id => [swatch(id), `stage ${id}`]), [replay])
  const choice = useMemo(() => {
    const options = jobs
      .filter(({ submitted }) => submitted === undefined)
      .toReversed()
      .map(job =>
        el(
          'option',
          { key: job.jobId, value: job.jobId },
          `${shorten(job.title ?? job.name, 40)}, ${clock(job.startedMs, nowMs)}`,
        ),
      )
    return el(
      'select',
      {
        'aria-label': 'Job',
        value: jobId,
        onChange: ({ currentTarget }) => navigate(linkTo('how', currentTarget.value)),
      },
      options,
    )
  }, [jobs])
  const turn = (label: string, text: string, to: number): Child =>
    el(
      'button',
      { 'aria-label': label, 'aria-disabled': chapters[to] === undefined, onClick: () => turnTo(to) },
      sign(text),
    )
  const steps = chapters.map(({ title, idea }, at) =>
    el(
      'li',
      el('button', {
        class: classes(idea, at <= step && 'told'),
        title,
        'aria-label': title,
        'aria-current': at === step && 'step',
        onClick: () => turnTo(at),
      }),
    ),
  )
  const narration = el(
    'section.panel.narration',
    { 'aria-label': 'Walkthrough' },
    el(
      'div.panel-head',
      playButton(isPlaying, toggle, 'Play'),
      turn('Step back', '‹', step - 1),
      turn('Next step', '›', step + 1),
      el(
        'span.quiet.far',
        `step ${step + 1} of ${chapters.length}${replay.status === 'running' ? ' so far' : ''}`,
      ),
    ),
    el('ol.steps', steps),
    el(
      'div.chapter',
      { class: chapter.idea, 'aria-live': 'polite' },
      el('h2', chapter.title),
      el('p', chapter.text),
    ),
  )
  return [
    el(
      'header.headline.inline',
      el('h1', 'How it works'),
      el('span.quiet', 'shown on a real job:'),
      choice,
      el('a.quiet', { href: linkTo('jobs', jobId) }, 'job details'),
    ),
    replay.missing.map(line => el('p.note', line)),
    el(
      'div.pair.lesson',
      el('div.column', narration, panel({ title: 'The plan', kind: 'of-plan' }, h(Plan, { replay, atMs }))),
      el(
        'div.panel.scene',
        h(JobRing, { replay, atMs, idea: atMs === chapter.atMs ? chapter.idea : undefined }),
      ),
    ),
    panel(
      {
        title: 'Task timeline',
        beside: [el('span.moment', el('b', took(atMs)), ` ${activityAt(replay, atMs)}`), legend],
      },
      h(Timeline, { replay, span: [0, durationMs], atMs, onTime: seek }),
    ),
  ]
}
