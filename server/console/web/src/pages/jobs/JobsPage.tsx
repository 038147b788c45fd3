import { Aggregates } from "./Aggregates";
import { FailedRuns, Jobs } from "./Jobs";

export function JobsPage() {
  return (
    <div class="page">
      <h1>Jobs</h1>
      <Jobs />
      <FailedRuns />
      <Aggregates />
    </div>
  );
}
