# A hunt on Kubernetes, with one pod for each shard.
#
# Replace YOUR-IMAGE by an image that contains `squall` and `sh`, and YOUR-VOLUME-CLAIM by a claim that all pods can write to
# (ReadWriteMany). The number of shards stands in three places: `completions`, `parallelism` and SHARDS.
apiVersion: batch/v1
kind: Job
metadata:
  # Each hunt is a new Job, because the pods of a Job cannot be changed. Start it with `kubectl create`, not `apply`.
  generateName: squall-hunt-
spec:
  completionMode: Indexed
  completions: 64
  parallelism: 64
  backoffLimit: 64
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: squall
          image: YOUR-IMAGE
          env:
            - name: SHARDS
              value: "64"
            - name: SEED
              value: "1"
          command: ["sh", "-c"]
          args:
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              squall hunt --seed "$SEED" --shard "$shard/$SHARDS" --time-limit 60m --jobs 2 \
                --state "/hunt/$SEED/$shard.ron" --out "/hunt/$SEED/failures" --report "/hunt/$SEED/failures"
              code=$?
              # These codes are verdicts. A pod that has found a failure has done its work, and must not start again.
              # After a panic (70) the state file has it, and the merge reports it.
              if [ "$code" -ge 10 ] && [ "$code" -le 16 ] || [ "$code" -eq 70 ]; then exit 0; fi
              exit "$code"
          resources:
            requests:
              cpu: "2"
              memory: 2Gi
          volumeMounts:
            - name: hunt
              mountPath: /hunt
      volumes:
        - name: hunt
          persistentVolumeClaim:
            claimName: YOUR-VOLUME-CLAIM
