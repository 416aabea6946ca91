# Runs one shard of a search in each pod of an indexed Job. This manifest is validated against the
# Kubernetes schema, but has not run on a cluster. Set `image` below, and then run:
#
#     kubectl create configmap tribunal-scenario --from-file=scenario.toml=outage.toml
#     kubectl apply -f kubernetes.yaml
#
# When the Job is complete, run `tribunal merge part-*.jsonl` on the files in the volume.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: tribunal-results
spec:
  # The storage class must allow pods on different nodes to write to the volume.
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: tribunal-search
spec:
  completionMode: Indexed
  completions: 16 # This number must equal the number of shards in the command.
  parallelism: 16
  # Evictions count toward this limit. A replacement pod resumes from the results file.
  backoffLimit: 64
  # Only one search at a time can write to a results file, so the previous pod must end first.
  podReplacementPolicy: Failed
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: search
          image: registry.example/tribunal # Build an image that has `sh` and `tribunal` on its path.
          workingDir: /results
          # With `exec`, the search receives SIGTERM and saves its results. With --defer-verdict, the
          # pod succeeds only if its shard is complete, whether or not a seed has failed.
          command:
            - sh
            - -c
            - >-
              exec tribunal explore /scenario/scenario.toml --seeds 0..40000 --jobs 8
              --shard "$JOB_COMPLETION_INDEX/16" --results "part-$JOB_COMPLETION_INDEX.jsonl"
              --defer-verdict
          resources:
            requests: { cpu: "8", memory: 2Gi }
            # The search reads this limit, and stops with advice before the kernel would kill it.
            limits: { memory: 2Gi }
          volumeMounts:
            - { name: scenario, mountPath: /scenario, readOnly: true }
            - { name: results, mountPath: /results }
      volumes:
        - name: scenario
          configMap: { name: tribunal-scenario }
        - name: results
          persistentVolumeClaim: { claimName: tribunal-results }
