import { Aggregates } from "./Aggregates";
import { BackgroundWork } from "./BackgroundWork";
import { Backups } from "./Backups";
import { FailedRuns, Jobs } from "./Jobs";
import { Slots } from "./Slots";

export function JobsPage({ superuser }: { superuser: boolean }) {
  return (
    <div class="page">
      <h1>Jobs</h1>
      <Jobs />
      <FailedRuns />
      <Aggregates />
      <Backups superuser={superuser} />
      <Slots />
      <BackgroundWork />
    </div>
  );
}
