import { Icon } from "../../components/Icon";
import { Badge, Meter } from "../../components/widgets";
import { formatCount, formatDuration, plural, sum } from "../../lib/format";
import type { Plan, PlanStep } from "../../lib/plan";

function totalWork(step: PlanStep): number {
  return step.own + sum(step.inputs, totalWork);
}

export function PlanTree({ plan }: { plan: Plan }) {
  return (
    <section class="plan" aria-label="Plan">
      <p class="muted">
        {plan.planningMs !== undefined && `Planned in ${formatDuration(plan.planningMs)}. `}
        {plan.executionMs !== undefined && `Executed in ${formatDuration(plan.executionMs)}. `}
        Rows flow upwards. A bar shows a step's own share of the {plan.analyzed ? "time" : "estimated cost"}.
      </p>
      <ul>
        <Step step={plan.root} analyzed={plan.analyzed} work={totalWork(plan.root)} />
      </ul>
    </section>
  );
}

function Step({ step, analyzed, work }: { step: PlanStep; analyzed: boolean; work: number }) {
  const { actualRows, estimatedRows } = step;
  const share = work > 0 ? step.own / work : 0;
  return (
    <li>
      <details open>
        <summary>
          <Icon name="chevron" />
          <span class="step">
            <span>
              <strong>{step.title}</strong> {step.target && <Badge tone="info">{step.target}</Badge>}
            </span>
            {step.properties.map(([name, value]) => (
              <span key={name} class="property">
                <span class="muted">{name}</span> <code>{value}</code>
              </span>
            ))}
          </span>
          <span class="step-rows">
            {actualRows !== undefined && (
              <span>
                {plural(actualRows, "row")}
                {step.loops !== 1 && ` × ${plural(step.loops, "loop")}`}
              </span>
            )}
            {estimatedRows !== undefined && (
              <span class="muted">
                {actualRows === undefined ? plural(estimatedRows, "row") : formatCount(estimatedRows)} estimated
              </span>
            )}
          </span>
          <Meter share={share}>{analyzed ? formatDuration(step.own) : `${Math.round(100 * share)}%`}</Meter>
        </summary>
        {step.inputs.length > 0 && (
          <ul>
            {step.inputs.map((input, i) => (
              <Step key={i} step={input} analyzed={analyzed} work={work} />
            ))}
          </ul>
        )}
      </details>
    </li>
  );
}
